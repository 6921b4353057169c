package raftlog

import (
	"bytes"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/state"
)

// Goal: a change of the membership stays one on its way through raft and the store, also where it has no content, and every
// replica makes the same frame for it. Method: there and back, after the same entry.
func TestMembershipEntryKeepsItsType(t *testing.T) {
	prev := state.Entry{Index: 6, Term: 2, Base: 10, Last: 12, AppendTimeMs: 1000, MaxTimestampMs: 900}
	join, err := (&raftpb.ConfChangeV2{Changes: []raftpb.ConfChangeSingle{{NodeID: 4}}}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	for _, data := range [][]byte{join, nil} {
		e, err := FromRaft(raftpb.Entry{Type: raftpb.EntryConfChangeV2, Index: 7, Term: 2, Data: data}, prev)
		if err != nil || e.Type != state.EntryConf || !bytes.Equal(e.Payload(), data) || e.Next() != 13 {
			t.Fatalf("stored as %+v, %v", e, err)
		}
		stored, err := state.OpenFrame(slices.Clone(e.Frame))
		if err != nil {
			t.Fatal(err)
		}
		r := ToRaft(stored)
		if r.Type != raftpb.EntryConfChangeV2 || !bytes.Equal(r.Data, data) {
			t.Errorf("raft gets %+v back", r)
		}
		if again, err := FromRaft(r, prev); err != nil || !bytes.Equal(again.Frame, e.Frame) {
			t.Errorf("the next replica makes another frame of it: %v", err)
		}
		if !Follows(e) || len(Roll([]state.Entry{e, e})) != 2 {
			t.Error("it counts as an entry of which nothing is left")
		}
	}
}

// Goal: the membership in a tail row is what raft comes to. Method: three become four with one learner, then other three.
func TestChanged(t *testing.T) {
	conf := raftpb.ConfState{Voters: []uint64{1, 2, 3}}
	for _, step := range []struct {
		change raftpb.ConfChangeV2
		want   raftpb.ConfState
	}{
		{
			raftpb.ConfChangeV2{Changes: []raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeAddLearnerNode, NodeID: 4}}},
			raftpb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}},
		},
		{
			raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransitionJointExplicit, Changes: []raftpb.ConfChangeSingle{
				{Type: raftpb.ConfChangeAddNode, NodeID: 4}, {Type: raftpb.ConfChangeRemoveNode, NodeID: 1},
			}},
			raftpb.ConfState{Voters: []uint64{2, 3, 4}, VotersOutgoing: []uint64{1, 2, 3}},
		},
		{raftpb.ConfChangeV2{}, raftpb.ConfState{Voters: []uint64{2, 3, 4}}},
	} {
		b, err := step.change.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		if conf, err = Changed(conf, b); err != nil || conf.Equivalent(step.want) != nil {
			t.Fatalf("got %v, %v, want %v", conf, err, step.want)
		}
	}
	for _, bad := range [][]byte{nil, {1, 2, 3}} { // nothing to leave, and no change
		if got, err := Changed(conf, bad); err == nil {
			t.Errorf("%v made %v", bad, got)
		}
	}
}
