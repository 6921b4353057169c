// Command actors measures virtual actors in Go on one embedded node with a memory budget: messages per CPU second over a million
// actors, and the memory of idle actors with timers against that of ten times as many.
//
// CPU time is that of the whole process, so it includes the log, and writing all states to Badger at the end. The input is written
// while the application is paused, and each run checks that the states add up to the messages.
package main
