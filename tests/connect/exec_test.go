//go:build integration

package connect

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"testing"
)

// roleVariable makes the test binary a program for the exec connectors.
const roleVariable = "CONNECT_TEST_ROLE"

// programs are the options that allow those programs.
func programs(t *testing.T) (options []string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, role := range []string{"count", "copy"} {
		options = append(options, "--connect-program", fmt.Sprintf("%s=env %s=%s %q", role, roleVariable, role, self))
	}
	return options
}

const counted = 20_000

// play counts from its offset, or copies values and crashes now and then.
func play(role string) (code int) {
	if role == "count" {
		from, _ := strconv.Atoi(os.Getenv("MILLSTREAM_POSITION"))
		for i := from; i < counted; i++ {
			fmt.Printf(`{"value":%d,"position":"%d"}`+"\n", i, i+1)
		}
		return 0
	}
	for in, n := bufio.NewScanner(os.Stdin), 0; in.Scan(); n++ {
		var r struct{ Value json.RawMessage }
		if json.Unmarshal(in.Bytes(), &r) != nil || n == 7001 {
			return 1
		}
		fmt.Printf(`{"value":%s}`+"\n", r.Value)
	}
	return 0
}

var _ = scenario("exec", func(t *testing.T, w *world) {
	w.topic(t, "exec-in")
	w.underKills(t, nil,
		settings{"name": "exec-source", "connector.class": "exec-source", "program": "count", "topic": "exec-in"},
		settings{"name": "exec-task", "connector.class": "exec-task", "program": "copy", "topics": "exec-in", "topic": "exec-out"})
	atLeastOnce(t, counted, func() []int { return w.numbers(t, "exec-out", counted) })
})

// numbers are the values of a topic with at least n records; -1 for one that is no number.
func (w *world) numbers(t *testing.T, topic string, n int) (all []int) {
	t.Helper()
	for _, r := range w.records(t, topic, n) {
		i, err := strconv.Atoi(string(r.Value))
		if err != nil {
			i = -1
		}
		all = append(all, i)
	}
	return all
}
