"""The processes of a node with several partitions: the supervisor in `konik server`, and one child per replica."""
