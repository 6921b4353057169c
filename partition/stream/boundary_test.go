package stream

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
)

// Goal: a read of many subjects sees whole atomic batches while the index lags. Method: batches that each write all subjects, and
// reads between them. The control lacks the setting by which the stream knows of batches.
func TestReadsSeeWholeBatches(t *testing.T) {
	const subjects, rounds = "abcdefghijklmnopqrstuvwxyz", 30
	batch := Publish{Coupling: Atomic}
	for _, key := range subjects {
		batch.Records = append(batch.Records, proposal(string(key), "v"))
	}
	for _, atomic := range []bool{true, false} {
		w, answers, torn := newWorld(1, &config.Stream{AllowAtomic: atomic}), 0, 0
		for range rounds {
			got[Published](t, w, batch)
			w.send(w.life, Find{By: FindLastPerSubject, Limit: len(subjects)}, func(a any) {
				if answers++; int(a.(Found).Offsets[0])%len(subjects) != 0 {
					torn++
				}
			})
			w.send(w.life, Describe{}, func(a any) {
				if answers++; int(a.(Description).Records)%len(subjects) != 0 {
					torn++
				}
			})
			w.send(w.life, batch, func(any) {})
		}
		w.run(time.Second, nil)
		same(t, "answers", answers, 2*rounds)
		same(t, "some see part of a batch", torn > 0, !atomic)
	}
}
