package app

import (
	"cmp"
	"slices"
)

// Usage is what an application takes of its members.
type Usage struct {
	// CPUSeconds is the time that its tasks have worked, also where a function of the user's or the disk made them wait. Calls of
	// Async run beside them and do not count.
	CPUSeconds float64 `json:"cpu_seconds"`

	// MemoryBytes is rows and outputs that its tasks have in memory; not what the user's functions keep.
	MemoryBytes int64 `json:"memory_bytes"`

	// DiskBytes is the rows of its tasks, standbys and global tables, as of a few seconds ago; not its topics.
	DiskBytes int64 `json:"disk_bytes"`
}

// Operator is how many records a node of a topology was given, and how many it has passed on or written. A record that is tried
// again counts each time.
type Operator struct {
	Node string `json:"node"`
	In   int64  `json:"in"`
	Out  int64  `json:"out"`
}

// Traffic is how many records an application has taken from a topic, or written to it.
type Traffic struct {
	Topic    string `json:"topic"` // OtherTopics: those beyond the limit, of topics that are chosen per record
	Records  int64  `json:"records"`
	Internal bool   `json:"internal,omitempty"` // a repartition topic
}

// OtherTopics stands for the output topics that are not counted one by one. No topic is named so.
const OtherTopics = "(other)"

// AddCounts adds the usage, operators, inputs, outputs and dropped records that one member tells of the application. part stays as it is.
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
