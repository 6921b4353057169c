// Package tutorial runs docs/start/tutorial.md as a reader would: its commands in bash and its Go program, against the real binary, a real
// PostgreSQL server and DuckDB.
//
//	go test -tags integration ./tests/tutorial
//
// The language of a fenced block says what the test does with it:
//   - sh: run it. The blocks that start the node and the job keep running until the end.
//   - text: the output of the sh block before it. That block is repeated until it prints this, so it must change nothing.
//   - go: save it as the job's main.go.
//
// It must not have its own copy of a command or of the program. Only ports and folders differ from the page.
package tutorial
