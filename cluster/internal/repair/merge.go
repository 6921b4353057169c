package repair

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/state"
)

// An entry may hold several batches, so every copy of it can be damaged although each batch is intact somewhere. merge finds the
// regions in which the copies differ, and tries their versions, the most frequent first, until the entry's checksum holds:
//
//	copy 1   aXa bbb ccc
//	copy 2   aaa bYb ccc     two regions with two versions each: four attempts at most

const (
	maxAttempts = 256 // each has a chance of 2^-32 to pass the checksum by accident
	regionGap   = 8   // so many equal bytes end a region
)

// region is a range of bytes in which copies differ.
type region struct {
	at       int
	versions [][]byte
}

// merge returns an intact frame that is made of those frames that are as long as the first one with any bytes; nil if it finds none.
func merge(frames [][]byte) []byte {
	frames = slices.DeleteFunc(slices.Clone(frames), func(f []byte) bool { return len(f) == 0 })
	if len(frames) == 0 {
		return nil
	}
	merged := bytes.Clone(frames[0])
	regions := differences(slices.DeleteFunc(frames, func(f []byte) bool { return len(f) != len(merged) }))
	for attempt := range maxAttempts {
		for _, r := range regions { // the digits of attempt choose the versions
			copy(merged[r.at:], r.versions[attempt%len(r.versions)])
			attempt /= len(r.versions)
		}
		if attempt > 0 {
			break
		}
		if _, err := state.OpenFrame(merged); err == nil {
			return merged
		}
	}
	return nil
}

func differences(frames [][]byte) (regions []region) {
	size := len(frames[0])
	differ := func(at int) bool {
		return slices.ContainsFunc(frames[1:], func(f []byte) bool { return f[at] != frames[0][at] })
	}
	for at := 0; at < size; at++ {
		if !differ(at) {
			continue
		}
		end := at + 1
		for i := end; i < min(size, end+regionGap); i++ {
			if differ(i) {
				end = i + 1
			}
		}
		r, votes := region{at: at}, map[string]int{}
		for _, f := range frames {
			if votes[string(f[at:end])]++; votes[string(f[at:end])] == 1 {
				r.versions = append(r.versions, f[at:end])
			}
		}
		slices.SortStableFunc(r.versions, func(a, b []byte) int { return cmp.Compare(votes[string(b)], votes[string(a)]) })
		regions, at = append(regions, r), end
	}
	return regions
}
