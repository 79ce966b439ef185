"""Three hosts on this machine, with a delay between them.

namespaces  a network whose links can be cut or delayed; tests use it, too
delay       the program that holds packets back
hosts       starts a cluster on them
"""
