"""A cluster on several hosts: the file that a new host begins with, and hosts that join, retire or replace others."""
