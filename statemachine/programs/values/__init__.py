"""The values of programs: their classes, the containers, and iteration over them."""
