// Package jobreport is what a job in a process of its own tells the cluster: its figures, and the lines that it has logged.
//
//	job: heartbeat + empty Tag → a member answers with the Tag; Apache Kafka and older members pass over it, and get no more
//	job: heartbeat + Bulletin, each second → Kafka door: may it read the group? → Board: figures; logbook: lines
//
// A heartbeat needs no address, port or right that the job has not got already, and the member fetches nothing.
//
// Invariants: a bulletin speaks for the application that is named as its group, and for no other; nothing in it is believed;
// one that comes twice counts once; the board is bounded, and forgets a copy that is silent.
//
// It must stay small: jobs link it.
package jobreport
