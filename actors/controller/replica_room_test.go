package controller

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: clients get no more replicas than fit, however they ask. Method: room for five, and topics of two partitions.
func TestReplicasFitIntoMemory(t *testing.T) {
	want := func(what string, got, wanted error) {
		t.Helper()
		if !errors.Is(got, wanted) {
			t.Errorf("%s: %v, want %v", what, got, wanted)
		}
	}
	l := newLog()
	l.maxReplicas = 5
	var short atomic.Bool
	l.shortage = func() error {
		if short.Load() {
			return fault.New(fault.ThrottlingQuotaExceeded, "no memory")
		}
		return nil
	}
	_, ref := start(t, l)
	l.set(true, nil)
	first := ask(ref, CreateTopics{Topics: topics("a", "b", "c")})
	l.await(t, 2)
	want("a concurrent request", created(t, ref, topics("d"))[0].Err, fault.ThrottlingQuotaExceeded)
	l.release()
	want("the third of a request", (<-first).m.(TopicsCreated).Topics[2].Err, fault.PolicyViolation)
	want("growing too far", grownTo(t, ref, true, meta.MorePartitions{Topic: "a", Count: 4})[0], fault.PolicyViolation)
	want("growing to the limit", grownTo(t, ref, false, meta.MorePartitions{Topic: "a", Count: 3})[0], nil)
	want("an existing topic", created(t, ref, topics("a"))[0].Err, fault.TopicAlreadyExists)

	short.Store(true)
	deleted(t, ref, meta.TopicRef{Name: "b"})
	want("in a shortage", created(t, ref, topics("c"))[0].Err, fault.ThrottlingQuotaExceeded)
	want("growing in a shortage", grownTo(t, ref, false, meta.MorePartitions{Topic: "a", Count: 4})[0], fault.ThrottlingQuotaExceeded)
	short.Store(false)
	want("after a deletion", created(t, ref, topics("c"))[0].Err, nil)
	internal := topics(config.OffsetsTopic)
	internal[0].Internal = true
	short.Store(true)
	want("an internal topic", created(t, ref, internal)[0].Err, nil)
}
