"""Registers workflows and tasks while runs are in flight: compatibility, revisions and declarations."""
