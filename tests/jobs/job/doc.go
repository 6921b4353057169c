// Program job runs the topology of tests/jobs/tally as a user's program would: by host.Run, until SIGTERM. It prints "working" on
// its standard error while it processes records, and ends at once when its standard input closes, so that it does not outlive a
// test.
package main
