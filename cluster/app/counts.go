package app

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/actor/call"
)

// Usage is the resources that an application uses on its nodes.
type Usage struct {
	// CPUSeconds is the time that its tasks have been busy, including waits for user functions and for the disk. Calls of Async
	// run concurrently and do not count.
	CPUSeconds float64 `json:"cpu_seconds"`

	// MemoryBytes is the size of the rows and outputs that its tasks hold in memory. It excludes memory held by user functions.
	MemoryBytes int64 `json:"memory_bytes"`

	// DiskBytes is the size of the state of its tasks, standbys and global tables, as of a few seconds ago. It excludes its
	// topics.
	DiskBytes int64 `json:"disk_bytes"`
}

// Operator counts the records that one operator of a topology has received, and has forwarded or written. A retried record counts
// each time.
type Operator struct {
	Node string `json:"node"`
	In   int64  `json:"in"`
	Out  int64  `json:"out"`

	// Methods are those of the actor type that it runs, and after which it is named.
	//
	// Unstable: it serves the listing of actor types.
	Methods call.Methods `json:"methods,omitempty"`
}

// Traffic counts the records that an application has read from a topic, or written to it.
type Traffic struct {
	Topic    string `json:"topic"` // OtherTopics for per-record topics beyond the limit
	Records  int64  `json:"records"`
	Internal bool   `json:"internal,omitempty"` // a repartition topic
}

// OtherTopics stands for the output topics that are not counted one by one. It is not a valid topic name.
const OtherTopics = "(other)"

// AddCounts adds the usage, operators, inputs, outputs and dropped records that one node reports for the application. part is not
// changed.
func (r *Report) AddCounts(part Report) {
	r.Degraded = r.Degraded.Plus(part.Degraded)
	r.Usage.CPUSeconds += part.Usage.CPUSeconds
	r.Usage.MemoryBytes += part.Usage.MemoryBytes
	r.Usage.DiskBytes += part.Usage.DiskBytes
	for i, o := range part.Operators {
		if i >= len(r.Operators) || r.Operators[i].Node != o.Node { // plans differ while a new one is rolled out
			i = slices.IndexFunc(r.Operators, func(has Operator) bool { return has.Node == o.Node })
		}
		if i < 0 {
			r.Operators = append(r.Operators, o)
			continue
		}
		r.Operators[i].In += o.In
		r.Operators[i].Out += o.Out
	}
	r.Inputs, r.Outputs = addTraffic(r.Inputs, part.Inputs), addTraffic(r.Outputs, part.Outputs)
}

func addTraffic(all, part []Traffic) []Traffic {
	for _, t := range part {
		if i, ok := slices.BinarySearchFunc(all, t, func(a, b Traffic) int { return cmp.Compare(a.Topic, b.Topic) }); ok {
			all[i].Records += t.Records
		} else {
			all = slices.Insert(all, i, t)
		}
	}
	return all
}
