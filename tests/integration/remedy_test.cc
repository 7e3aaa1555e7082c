// Error messages and remedies fit their causes.
