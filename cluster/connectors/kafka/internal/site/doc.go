// Package site has what the parts of a mirror share: the two clusters, the choice of topics and groups, the stored source offsets,
// and the requests that read the other cluster's topics, offsets and batches.
//
// It must not copy anything itself, and none of its requests changes the other cluster.
package site
