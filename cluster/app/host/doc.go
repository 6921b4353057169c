// Package host runs applications, that is topologies, over a small port of a cluster.
//
//	Run → host actor: is it free? → application.Step → a job for Run's goroutine: make topics → offer
//	the table changes → application.Step → lives of tasks and standbys begin or end → they run over the port
//	a life ends → application.Step → the next offer releases it or asks for another, or the application ends
//
// application is a pure core and decides; the host's actor carries out what does not wait, and the goroutine that called
// Run what does. Who asks for a report or for rows reads what the core has published, and waits for nobody; only
// the sizes of stores may take a while, and Reports goes without the newest.
//
// Beside that, Run has an actor for each global table, which it waits for, and watches a bounded run between its jobs.
//
// Invariants: where a task lives is decided by whoever is behind Port, never here; every life of a task has an epoch of its
// own, and what an older one still says changes nothing; Run returns when no task of the application is left here; a
// placement that was told as released never works again; a host without a lease takes no records and answers no query.
//
// It must not know how a log works, or speak with other hosts: a program without a log can be a host.
package host
