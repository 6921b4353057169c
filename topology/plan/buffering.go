package plan

// Buffering is an Instance whose operators may hold results back until the next commit.
type Buffering interface {
	Instance

	// BeforeCommit emits those results. After an error the task must not commit.
	BeforeCommit() error
}
