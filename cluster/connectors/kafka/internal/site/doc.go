// Package site has what the parts of a mirror share: the two clusters, the choice of topics and groups, and the stored source offsets.
//
// It must not copy anything itself.
package site
