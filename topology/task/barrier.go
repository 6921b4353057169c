package task

import "slices"

// Barrier implements topology.ProcessorContext.Barrier. It waits for a survey that was requested after the call, and then for the
// inputs to be complete as of that round. Each poll that fails requests one more survey.
func (r runtimeOf) Barrier() (passed func() bool) {
	c, s := r.c, &r.c.surveys
	after, round := s.asked.Seq, uint64(0)
	return func() bool {
		if round == 0 && s.answeredSeq > after {
			round = s.round
		}
		behind := round == 0 || slices.ContainsFunc(c.inputs, func(in *inputPartition) bool { return !table{inputPartition: in}.complete(round) })
		s.forBarrier = s.forBarrier || behind
		return !behind
	}
}
