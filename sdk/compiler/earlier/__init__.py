"""What only the targets of earlier releases need. Its output must never change."""
