"""Three hosts on this machine, with a delay between them.

namespaces  a network whose links can be cut or delayed; tests use it, too
delay       the program that holds packets back
command     sets the hosts up, and sends the loads
handover    times a handover from one machine to three hosts
"""
