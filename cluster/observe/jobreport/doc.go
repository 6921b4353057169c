// Package jobreport carries the metrics, log lines and status of a job, which runs in its own process, to the cluster, and commands
// back.
//
//	job: heartbeat + empty Tag → a node responds with the Tag; Apache Kafka and older nodes ignore it, and get no reports
//	job: heartbeat + Report, each second → Kafka gateway: may it read the group? → Store: metrics; logbuffer: lines
//	job: Message in ControlTag, on a second connection → Kafka gateway: likewise → Coordinator (package jobs) → commands
//
// Reports travel in heartbeats, so the job needs no further address, port or ACL, and the node never connects to the job.
//
// Invariants: a report applies only to the application named by its group; its content is untrusted; a duplicate counts once; the
// Store is bounded, and forgets a job instance that stops reporting.
//
// It must stay small, because jobs link it.
package jobreport
