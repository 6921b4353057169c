package clustertest

import (
	"errors"
	"testing"
	"time"
)

// minPause is the shortest time between two checks.
const minPause = 5 * time.Millisecond

// Await polls until a fact holds, and ends the test if that takes three minutes. what names the fact in the failure.
func Await(t testing.TB, what string, fact func() bool) {
	t.Helper()
	missing := errors.New(what)
	Eventually(t, func() error {
		if !fact() {
			return missing
		}
		return nil
	})
}

// Eventually is Await for a check that can say what is still wrong. It polls until check returns nil; the failure has the last error.
func Eventually(t testing.TB, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(limit); ; {
		began := time.Now()
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited %s in vain: %v", limit, err)
		}
		// An expensive check, such as one that makes a backup, must leave the node time for the work that is awaited.
		<-time.After(max(minPause, time.Since(began)))
	}
}
