// Command detectors is a diamond of jobs that know only each other's topics. Detectors come, change and go while the others run.
//
//	                                            ┌→ guessing ┐
//	detectors-raw → upstream → detectors-logins ┼→ travel   ┼→ detectors-alerts → downstream → detectors-risks
//	                                            └→ robots   ┘
//
// Each job is an application with a group and stores of its own, so its lag can be measured alone. Here they share a process; as
// programs of their own they would be the same topologies. A detector that is added begins with the oldest login. One that is
// replaced by a new version goes on with the state of the old one.
//
//	go run ./cmd/examples/detectors -address localhost:9092
//
// With -python, robots takes part: detector.py, which needs python3 with the package confluent-kafka.
package main
