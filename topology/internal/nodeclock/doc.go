// Package nodeclock gives operators the own clock of their node.
//
// A runtime's Now is the median clock of the cluster: it is for times that are stored, shown to user code, or compared with a record's
// timestamp. Intervals, backoffs and wake times use the node's own clock, whose monotonic reading no step changes. So do the times that
// a task passes to Punctuate and plan.Calls, and those that it gets back. The package reads no clock itself.
package nodeclock
