// Package mirror judges mirrors by a truth that is not ours: Apache Kafka is the source, and kcat and Kafka's Java clients read both sides.
//
//	franz-go → Apache Kafka ── millstream mirror ──→ the binary
//	                └── kcat ──→ equal? ←── kcat ────────┘
//
// The tests use only the binary, its commands and foreign clients. Those that leave their Kafka running share one, and give their topics
// and groups a prefix. Unless a test needs the way back, its mirror logs in there as a user that may only read.
//
//	export FOREIGN_CLIENTS=$(tests/foreign/fetch kafka/4.4.0 java/4.4.0 tools/4.4.0)
//	go test -tags integration ./tests/mirror -run Failure
package mirror
