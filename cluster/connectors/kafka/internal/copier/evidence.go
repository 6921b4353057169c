package copier

// An examination that finds no difference may only have found nothing to compare. The other cluster's log continues the copy if the
// copy's newest records are still there. Failing that, two things must be shown: that it is the same topic, by its ID or by any equal
// record, and that it was not truncated, by its leader epochs. For a compacted copy that ends at offset 100, whose last batch is gone
// there:
//
//	topic ID    oldest record    epoch of offset 99 ends at
//	same        -                100 or later                 continuous
//	none        equal            100 or later                 continuous
//	none        after 99         100 or later                 unproven: a recreated topic starts with the same epochs
//	same        equal            unknown                      unproven: offsets up to 99 may have been written again
//
// An unproven copy goes on, because the cause is nearly always a long pause. It has a warning, and its promotion needs force. It does not
// follow the other cluster's log start, which may be that of another log.

import "github.com/millstream-io/millstream/proto/record"

// evidence is what an examination has found to be the same in both clusters.
type evidence struct {
	endAgrees    bool // the copy's last offset is in an equal batch, or has no record in either
	newestAgrees bool // the copy's last batch with records
	oldestAgrees bool // the other cluster's first one
	epochHolds   bool // the leader epoch of a copied offset reaches the copy's end

	newestAt record.Offset // where the batch of newestAgrees begins

	// Whether each cluster was seen to have records between the start that they share and the copy's end.
	recordsHere, recordsThere bool
}

// epochEnds takes the response to OffsetForLeaderEpoch: the last epoch there that is not above the checkpoint's, and where it ends.
func (s *subject) epochEnds(epoch record.Epoch, end record.Offset) {
	// The leader returns -1 for an epoch that it does not know, as after a change of the message format. It also forgets the epochs before
	// its log's start.
	known := min(s.epochEnd, s.here.End)
	if truncated := 0 <= end && end < known && s.there.Start < known; truncated {
		s.diverge(end)
		return
	}
	s.epochHolds = epoch == s.epoch && end >= s.here.End
}

// proven reports whether the copy's very end is the same in the other cluster. Another log may well have a marker at the same offset, so
// that counts only in a topic with the same ID, and only if there are no records to compare.
func (s *subject) proven() bool {
	return s.here.End == 0 || s.endAgrees && (s.newestAgrees || s.identified && !s.recordsHere)
}

// continuous reports whether the other cluster's log is known to continue the copy.
func (s *subject) continuous() bool {
	expired := s.there.Start >= s.here.End // the copy follows the start, so none of its records is going to stay
	return s.proven() || s.newestAgrees || s.identified && expired || (s.identified || s.oldestAgrees) && s.epochHolds
}

// unproven reports whether a finished examination has neither found a difference nor ruled one out.
func (s *subject) unproven() bool {
	nothingHere := !s.recordsHere && max(s.here.Start, s.skippedTo) >= s.there.Start
	bothEmpty := nothingHere && !s.recordsThere && s.there.Start <= s.here.End
	hiddenByStart := s.here.Start > s.there.Start && s.here.Start >= s.here.End // then the other cluster was not asked for its records
	return !s.diverged && !s.continuous() && (!bothEmpty || hiddenByStart)
}
