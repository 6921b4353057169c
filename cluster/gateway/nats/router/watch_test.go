package router

import (
	"strings"
	"testing"
)

// Goal: a watch takes little however long its subject is, and is still told. Method: count its nodes, and subscribe.
func TestWatchOfALongSubject(t *testing.T) {
	r := New(Options{})
	defer r.Close()
	subject, told := strings.Repeat("a.", 2000)+"a", make(chan struct{}, 1)
	defer r.Watch(subject, func() { told <- struct{}{} })()
	nodes := 0
	for n := r.watched.next["a"]; n != nil; n = n.next["a"] {
		nodes++
	}
	if nodes > watchedTokens {
		t.Errorf("%d nodes", nodes)
	}
	for _, filter := range []string{subject, "a.>", strings.Repeat("*.", watchedTokens) + ">"} {
		if err := r.Attach(nil).Subscribe([]byte(filter), nil, []byte("1")); err != nil {
			t.Fatal(err)
		}
		<-told
	}
}
