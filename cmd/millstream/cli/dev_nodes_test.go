//go:build node || integration

package cli

import (
	"io"
	"net"
	"slices"
	"strings"
	"testing"
)

// Goal: the nodes of a data directory find each other again: their addresses stay, and a port that is taken, or too few nodes, is
// told before anything starts. Method: ask for the addresses as dev does, again and again.
func TestLinksOfNodesStay(t *testing.T) {
	s, dir := &shell{Process: Process{Stderr: io.Discard}}, t.TempDir()
	first, err := s.links(dir, 3)
	if err != nil || len(first) != 3 {
		t.Fatal(first, err)
	}
	again, err := s.links(dir, 3)
	if err != nil || !slices.Equal(first, again) {
		t.Errorf("%v, then %v, error %v", first, again, err)
	}
	more, err := s.links(dir, 5)
	if err != nil || !slices.Equal(first, more[:3]) || len(slices.Compact(slices.Sorted(slices.Values(more)))) != 5 {
		t.Errorf("%v, then five: %v, error %v", first, more, err)
	}
	if _, err := s.links(dir, 3); err == nil || !strings.Contains(err.Error(), "--nodes 5") {
		t.Errorf("three of five members: %v", err)
	}
	l, err := net.Listen("tcp", first[1])
	if err != nil {
		t.Skip(err) // somebody has it, which is what the test wants to be
	}
	defer l.Close()
	if _, err := s.links(dir, 5); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("a port that is taken: %v", err)
	}
}
