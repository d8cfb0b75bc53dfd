"""The unfinished calls of each queue, as an operator sees and steers them. `indexing/call_lists.py` stores them."""
