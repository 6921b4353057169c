// Package mirrored tests mirrored topics on nodes in the test's process, without another cluster: the tests take the place of the
// mirror's plugin, and write through mirror.Logs.
//
// It has only tests, which need the build tag node.
package mirrored
