// Dead-letter topics: retention, names and permissions.
