// Package host runs applications (topologies) against a small interface to a cluster, the Port.
//
//	Run → host actor: is the name free? → application.Step → a job on Run's goroutine: create topics → heartbeat
//	the table changes → application.Step → task attempts and standbys start or stop → they use the Port
//	an attempt ends → application.Step → the next heartbeat releases it or requests another, or the application ends
//
// application is a pure core that makes the decisions; package placement/lease keeps its lease. The host actor carries out the
// effects that do not block, and the goroutine that called Run those that do. Reports and queries read what the core has
// published, and wait for no actor. Only the sizes of state stores may take a while, so Reports uses the last known ones.
//
// Run also starts an actor for each global table and waits for it, and watches the progress of a bounded run between its jobs.
//
// Invariants: the implementation of Port decides where a task runs, never this package; every task attempt has its own epoch, and
// reports of older attempts are ignored; Run returns when no task of the application is left on this host; a placement that was
// reported as released never works again; a host without a lease processes no records and serves no query.
//
// It must not know how a log works, or communicate with other hosts: a program without a log can be a host.
package host
