package kafka

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/reference"
)

// Goal: the reference lists every request of Kafka 4.4 with the versions served here, and explains each gap. Method: generate the page
// from served and testdata/kafka_requests.txt, and compare. tests/foreign checks both columns against running servers.
func TestReferenceOfRequests(t *testing.T) {
	p := reference.New("Kafka requests", "cluster/gateway/kafka and its testdata/kafka_requests.txt")
	p.Paragraph(`These are the versions that a node and a Kafka 4.4 broker announce. Client metrics (keys 71 and 72), which
Kafka announces only with
a plugin, are not supported. [Kafka compatibility](../clients/kafka.md) lists the differences in behaviour.`)
	p.Table("request, key, Millstream, Kafka 4.4, note", requestRows(t))
	p.Keep(t, "../../../docs/reference/kafka-requests.md")
}

func requestRows(t *testing.T) (rows [][]string) {
	list, err := os.ReadFile("testdata/kafka_requests.txt")
	if err != nil {
		t.Fatal(err)
	}
	listed := 0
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
		rows = append(rows, []string{name, strconv.Itoa(int(kafka.key)), versionsText(ours), versionsText(&kafka), note})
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
