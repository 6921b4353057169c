// Package jobs makes jobs, which run in processes of their own, applications of the cluster.
//
//	job instance → status, poll → Kafka gateway → Service on the group's coordinator → reconciler → an entry in the metadata
//	request → Port on any node: has the name an entry? → coordinator → command in the response to a poll → instance → reply
//
// The coordinator keeps the statuses in memory, and gets them again within a second after a failover. The metadata has only that a job
// exists, and why it has failed. A pause is in the group's task table, and a skip with the committed offsets.
//
// Only the reconciler, a supervised actor, writes entries. The statuses are immutable values in a map of the Service, which the goroutines
// of connections and requests share under a lock. So a crash of the reconciler loses none, and delays no command.
//
// Invariants: a message counts only for the application that is named like its group; whatever a job sends is bounded and sanitized
// before anything else sees it; an instance gets only queries of stores whose changelog its user may read; a job that does not reply
// delays only the requests for that job.
//
// It must not connect to a job, or check the ACLs of callers: the authorizer in front of Port does that.
package jobs
