"""The public listener: the only port that faces the internet. It serves guests and webhooks, and nothing else."""
