// Command detectors is a diamond of jobs that share only topics. Detectors are added, changed and removed while the others run.
//
//	                                            ┌→ guessing ┐
//	detectors-raw → upstream → detectors-logins ┼→ travel   ┼→ detectors-alerts → downstream → detectors-risks
//	                                            └→ robots   ┘
//
// Each job is an application with its own consumer group and state stores, so its lag can be measured separately. Here they share
// a process; as separate programs they would have the same topologies. A new detector starts from the oldest login. A detector
// that is replaced by a new version continues with the old version's state.
//
//	go run ./cmd/examples/detectors -address localhost:9092
//
// With -python, the detector robots also runs: detector.py, which needs python3 with the package confluent-kafka.
//
// With -workers, agents.py and volume.py run as Python workers with state, and volume.py is replaced under load. They need Millstream:
//
//	pip install ./cluster/client/python
//	go run ./cmd/examples/detectors -workers -reset
package main
