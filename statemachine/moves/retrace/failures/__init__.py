"""What other code means for a run's failures: their holds, their clean-up, and the failed code itself."""
