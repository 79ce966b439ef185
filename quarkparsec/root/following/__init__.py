"""What the root machine itself needs to follow another cluster. `quarkparsec.following` has the rest, and a map.

role        whether this cluster produces blocks or follows, and how that changes
tenures     the numbers of the producers' times in office, and the highest that the cluster has seen
successor   whether a root block follows from its parent; audits share it
importer    a follower's epochs, which must give the producer's blocks
"""
