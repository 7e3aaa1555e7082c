// Clusters whose nodes run different versions.
