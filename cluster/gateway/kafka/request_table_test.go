package kafka

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/promise"
)

const (
	requestsPage   = "../../../docs/clients/kafka.md"
	requestsHeader = "| request | key | Millstream | Kafka 4.4 | note |\n|---|---|---|---|---|\n"
)

// Goal: docs/clients/kafka.md lists every request of Kafka 4.4 with the versions served here, and explains each gap. Method: generate the
// table from served and testdata/kafka_requests.txt; -rewrite stores it. tests/foreign checks both columns against running servers.
func TestRequestTableIsCurrent(t *testing.T) {
	page, err := os.ReadFile(requestsPage)
	before, rest, found := strings.Cut(string(page), requestsHeader)
	if err != nil || !found {
		t.Fatalf("%s has no table of requests: %v", requestsPage, err)
	}
	for strings.HasPrefix(rest, "|") {
		_, rest, _ = strings.Cut(rest, "\n")
	}
	want := before + requestsHeader + requestRows(t) + rest
	if *promise.Rewrite {
		if err := os.WriteFile(requestsPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Error("docs/clients/kafka.md is out of date: go test ./cluster/gateway/kafka -run RequestTable -rewrite")
	}
}

func requestRows(t *testing.T) string {
	list, err := os.ReadFile("testdata/kafka_requests.txt")
	if err != nil {
		t.Fatal(err)
	}
	rows, listed := "", 0
	for line := range strings.Lines(string(list)) {
		facts, note, _ := strings.Cut(strings.TrimSpace(line), "# ")
		if facts == "" {
			continue
		}
		var kafka api
		var name string
		if _, err := fmt.Sscan(facts, &kafka.key, &name, &kafka.min, &kafka.max); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		ours := apis[kafka.key]
		if ours != nil {
			listed++
		}
		if kafka.key == keyOffsetCommit { // the table has what a node announces by default
			ours = &api{min: ours.min, max: lastCommitByName}
		}
		if note == "" && (ours == nil || ours.min > kafka.min || ours.max < kafka.max) {
			t.Errorf("%s lacks versions that Kafka has, and no note says why", name)
		}
		row := fmt.Sprintf("| %s | %d | %s | %s | %s", name, kafka.key, versionsText(ours), versionsText(&kafka), note)
		rows += strings.TrimSpace(row) + " |\n"
	}
	if listed != len(apis) {
		t.Errorf("%d requests are served, and Kafka's list has %d of them", len(apis), listed)
	}
	return rows
}

func versionsText(a *api) string {
	switch {
	case a == nil:
		return "no"
	case a.min == a.max:
		return strconv.Itoa(int(a.min))
	}
	return fmt.Sprintf("%d to %d", a.min, a.max)
}
