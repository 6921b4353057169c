// Package released is a program against the API of each release: the README, and a use of everything that is public. That it
// compiles is the test. It links a node and every connector, so its files have the build tag node.
//
// The generated files name the commit that they were written from, and are not written again from a later one: each
// release has files of its own.
package released
