// Package mirrored tests mirrored topics on nodes in the test's process. Most tests take the place of the mirror's plugin, and write
// through mirror.Logs. Those of a second site mirror another node.
//
// It has only tests, which need the build tag node.
package mirrored
