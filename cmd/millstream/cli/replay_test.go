//go:build node || integration

package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
)

// session is what two users did on 1 January 2026, in two partitions: a null value, an empty one, a null key, headers.
const session = `{"partition":0,"timestamp":1767225600000,"key":"a","value":"enters","headers":[{"key":"h","value":"1"}]}
{"partition":1,"timestamp":1767225600100,"key":"b","value":"waves"}
{"partition":0,"timestamp":1767225600200,"key":"a","value":""}
{"partition":1,"timestamp":1767225600300,"key":null,"value":"tick"}
{"partition":0,"timestamp":1767229200000,"key":"a","value":null}
`

// recorded starts a node whose topic t has the session, and returns its environment and what runs a command line there.
func recorded(t *testing.T) (env []string, do func(line string) outcome) {
	env = memberWith(t, 2, "t")
	commandLine(t, session, env, "produce", "t", "--input", "json", "--keep-partition").must(t, 0)
	return env, func(line string) outcome {
		t.Helper()
		return commandLine(t, "", env, strings.Fields(line)...)
	}
}

// Goal: a replay sends the stretch that was asked for, by time over all partitions, and changes of a record only what it is told to.
// Method: replays into topics of one partition, which are then printed.
func TestReplay(t *testing.T) {
	_, do := recorded(t)
	n := 0
	plays := func(options, format, want string) {
		t.Helper()
		n++
		do(fmt.Sprint("topic create to", n)).must(t, 0)
		do(fmt.Sprintf("replay t --speed max --to to%d %s", n, options)).must(t, 0)
		if got := do(fmt.Sprintf("consume to%d --exit-at-end -f %s", n, format)).must(t, 0).stdout; got != want {
			t.Errorf("replay %s: %q, want %q", options, got, want)
		}
	}
	plays("", "%k=%v,", "a=enters,b=waves,a=,=tick,a=,")
	plays("--key a --as-key room", "%k=%v,", "room=enters,room=,room=,")
	plays("--key= --keep-timestamps", "%v,", "") // an empty key is not a null one
	plays("--from @2026-01-01T00:00:00.1Z --until @2026-01-01T00:00:00.3Z --keep-timestamps", "%T,", "1767225600100,1767225600200,")
	plays("-o 1:2", "%k=%v,", "a=,=tick,")
	plays("--from -1 --partition 1", "%v,", "tick,")
	plays("--until 1", "%v,", "enters,waves,")
	plays("--from end", "%v,", "")

	do("topic create copy --partitions 2").must(t, 0)
	o := do("replay t --to copy --max-gap 1ms --keep-partition --keep-timestamps").must(t, 0)
	if o.stdout != "replayed 5 records from t to copy\n" {
		t.Errorf("it says %q", o.stdout)
	}
	for p := range 2 {
		asJSON := fmt.Sprint(" --exit-at-end --output json --partition ", p)
		if got, want := do("consume copy"+asJSON).stdout, do("consume t"+asJSON).stdout; strings.ReplaceAll(got, `"copy"`, `"t"`) != want {
			t.Errorf("the copy is\n%swant\n%s", got, want)
		}
	}
	if o := do("replay t --to t --speed max").must(t, 0); o.stdout != "replayed 5 records from t to t\n" {
		t.Errorf("into the same topic: %q", o.stdout)
	}
	do("replay none --to t").must(t, exitNotFound)
	do("replay t --to t --partition 2").must(t, exitNotFound)
	do("replay copy --to none --from @2026-01-01T00:00:00.3Z").must(t, exitNotFound).says(t, "topic create none") // not an hour later
}

// Goal: records get the time at which they are sent, and none leaves early; an interrupt tells what is left, in words that play it.
// Method: a replay at its own pace that is interrupted in the gap of an hour.
func TestReplayInterrupted(t *testing.T) {
	env, do := recorded(t)
	do("topic create to").must(t, 0)
	began := time.Now().UnixMilli()
	b := inBackground(t, "replay", "t", "--to", "to", "--addr", strings.TrimPrefix(env[0], "MILLSTREAM_ADDR="))
	b.says(`the next record is due in (1h|59m)`)
	b.interrupt()
	if code := <-b.code; code != exitInterrupted {
		t.Errorf("exit code %d", code)
	}
	const rest = "--partition 0 --from 2:3"
	want := "replayed 4 records from t to to\nstopped at @2026-01-01T00:00:00.3Z\nnot played: " + rest + "\n"
	if !strings.HasSuffix(b.console.all(), want) {
		t.Errorf("it says\n%swant\n%s", b.console.all(), want)
	}
	do("replay t --to to "+rest).must(t, 0)
	stamps := strings.Fields(do(`consume to --exit-at-end -f %T\n`).must(t, 0).stdout)
	for i, stamp := range stamps {
		if at, _ := strconv.ParseInt(stamp, 10, 64); at < began+int64(min(i, 3))*100 {
			t.Errorf("record %d has the time %d, and the replay began at %d", i, at, began)
		}
	}
	if len(stamps) != 5 {
		t.Errorf("%d records", len(stamps))
	}
}

// Goal: what was aborted is not played, and an open transaction ends the stretch. Method: a replay from within a transaction,
// after a committed and an aborted one.
func TestReplayCommitted(t *testing.T) {
	env := memberWith(t, 1, "t", "to")
	cl, err := dialMember(t.Context(), way{addr: strings.TrimPrefix(env[0], "MILLSTREAM_ADDR=")})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	abort := errors.New("abort")
	for _, value := range []string{"committed", "aborted", "open"} {
		err := cl.Transact(t.Context(), "tx", func(tx *client.Tx) error {
			if _, err := tx.Produce(t.Context(), client.Record{Topic: "t", Value: []byte(value)}); err != nil || value == "committed" {
				return err
			}
			if value == "open" {
				commandLine(t, "", env, "replay", "t", "--to", "to").must(t, 0)
			}
			return abort
		})
		if err != nil && !errors.Is(err, abort) {
			t.Fatal(err)
		}
	}
	if o := commandLine(t, "", env, "consume", "to", "--exit-at-end").must(t, 0); o.stdout != "committed\n" {
		t.Errorf("played %q", o.stdout)
	}
}

// Goal: wrong options of replay are rejected before anything is dialled. Method: a table of command lines without a node.
func TestUsageOfReplay(t *testing.T) {
	refusals(t, []refusal{
		{"replay t", exitUsage, []string{"--to TOPIC"}},
		{"replay t --to u --speed fast", exitUsage, []string{"10x"}},
		{"replay t --to u --max-gap 0s", exitUsage, []string{"--speed max"}},
		{"replay t --to u --from yesterday", exitUsage, []string{"--from", "@-1h"}},
		{"replay t --to u --until 1:2", exitUsage, []string{"--until"}},
		{"replay t --to u --from 1:2 --until 5", exitUsage, []string{"has an end"}},
		{"replay t --to u --from @-1h --until @-2h", exitUsage, []string{"lies before"}},
	})
}
