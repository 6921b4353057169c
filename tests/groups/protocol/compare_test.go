//go:build integration

package protocol

import (
	"cmp"
	"flag"
	"fmt"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

var rewrite = flag.Bool("rewrite", false, "record Apache Kafka's responses in the scripts")

func TestMain(m *testing.M) {
	defer harness.Remove()
	m.Run()
}

// Goal: a node responds to group requests as Kafka 4.4 does, except where a script lists a difference. Method: play every script, and
// compare with the recorded responses.
func TestMillstream(t *testing.T) {
	playAll(t, harness.StartServer(t, t.TempDir(), "--kafka-commit-by-topic-id").Kafka(), readScriptFiles(t), expectedOfMillstream)
}

func expectedOfMillstream(s *step, _ string) string { return cmp.Or(s.difference, s.kafka) }

// Goal: the recorded responses are Kafka's. Method: play every script on Kafka 4.4.
func TestApacheKafka(t *testing.T) {
	server, err := kafkaserver.Launch(kafkaserver.Options{Version: "4.4.0"})
	kafkaserver.Require(t, err)
	defer server.Stop()
	files := readScriptFiles(t)
	playAll(t, server.Address, files, func(s *step, got string) string {
		if *rewrite {
			s.kafka = got
		}
		return s.kafka
	})
	if *rewrite {
		for _, f := range files {
			if err := f.write(); err != nil {
				t.Error(err)
			}
		}
	}
}

// Goal: the comparison finds a wrong response, and a listed difference that no longer exists. Method: a script with one of each.
func TestComparisonFindsDifferences(t *testing.T) {
	f := parse(t, "control", `== control
a Heartbeat
  -> ErrorCode=UNKNOWN_MEMBER_ID
a Heartbeat
  -> ok
a Heartbeat
  -> ErrorCode=UNKNOWN_MEMBER_ID
  != ok # outdated`)
	if found := differences(t, harness.StartServer(t, t.TempDir()).Kafka(), f, f.scripts[0], expectedOfMillstream); len(found) != 2 {
		t.Errorf("found %q, want the second and the third step", found)
	}
}

// playAll plays the scripts concurrently, whatever -parallel says: they mostly wait.
func playAll(t *testing.T, address string, files []*scriptFile, expected func(s *step, got string) string) {
	var playing sync.WaitGroup
	for _, f := range files {
		for _, s := range f.scripts {
			playing.Go(func() {
				t.Run(s.name, func(t *testing.T) {
					for _, difference := range differences(t, address, f, s, expected) {
						t.Error(difference)
					}
				})
			})
		}
	}
	playing.Wait()
}

func differences(t *testing.T, address string, f *scriptFile, s *script, expected func(s *step, got string) string) (found []string) {
	p := newPlayer(t, address)
	for _, step := range s.steps {
		got, reached := p.play(step)
		if want := expected(step, got); got != want || !reached {
			found = append(found, fmt.Sprintf("%s:%d: %s\n got %s %q\nwant %s", f.path, step.line, f.lines[step.line-1], got, p.messages, want))
		}
		if !reached {
			break // the later steps depend on this one
		}
	}
	return found
}
