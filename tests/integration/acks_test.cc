// Acknowledgement levels, their settings, and what a failover discards.
