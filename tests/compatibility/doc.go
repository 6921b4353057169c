// Package compatibility keeps the promise of docs/compatibility.md for programs in Go: what compiled against a release
// compiles against every later build.
//
//	public.txt → what is promised: whole packages, and the types of others that appear in them
//	  api.txt  ← every name of those, with the release that promised it, or new, or unstable
//	  Programs → released/*_test.go: a program that uses all of it, written from each release, compiled by go test -tags node
//	  Judge    ← apidiff: what it finds incompatible, less accepted.txt (.ci/run api)
//
// The program needs nothing but Go. apidiff finds more, such as a method that was added to an interface that users
// implement, and has to be fetched.
//
// Invariants: a type that appears in the API of what is public is public; an exception has a reason, and one that matches
// nothing fails; the lines of a release in api.txt never change; a new name is one that the manual or an example needs; nothing
// that is promised depends on an unstable name.
package compatibility
