// Package appstatus says, for the name of an application, who runs it and in which state: nodes, workers, the instances of a job, or the
// tasks of a sink connector. The broker shows that as a consumer group, and calls of actors decide by it whether to wait.
//
// It must not start or stop anything, and holds no state.
package appstatus
