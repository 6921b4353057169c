// Command earthquakes finds the strongest earthquake that each seismic network reported within a day, for a
// real week of 2018: 1,679 reports.
//
//	earthquakes (key: place) → key: network → count and strongest, a day long, every 12 hours, emitted when final → strongest
//	                └ reported too late → late-reports
//
// A report comes when it was last changed, which is hours or days after the ground shook. Each window waits
// six hours for such reports, its grace. Those that took longer are in no window, and are not lost either.
//
// They are told by their own times, not by when a task happens to read them. So the result is the same with
// any number of partitions, here three.
package main
