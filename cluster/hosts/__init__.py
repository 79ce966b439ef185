"""A cluster on several hosts: the file that a new host begins with, and a host that takes the place of a lost one."""
