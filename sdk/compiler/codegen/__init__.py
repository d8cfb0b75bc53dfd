"""Generates a WfSpec from the IR: the graph, its programs, and the tables that are stored beside them."""
