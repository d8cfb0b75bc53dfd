"""How events and changed variables reach the threads that wait for them."""
