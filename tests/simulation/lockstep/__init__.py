"""Small scenes on clusters without chance, which are quick enough to try every forgery and every fault."""
