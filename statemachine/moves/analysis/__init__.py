"""What moves need to know about the code of two versions. It reads no run."""
