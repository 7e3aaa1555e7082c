// Delayed messages and keys that wait for a retry.
