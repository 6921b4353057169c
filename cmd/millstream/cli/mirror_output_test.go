//go:build node || integration

package cli

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/mirror"
)

var mirrorNow = time.Date(2026, 5, 4, 9, 30, 0, 0, time.UTC)

// busyMirror has a thousand topics in all states that occur together, and names from a hostile source.
func busyMirror() mirror.Status {
	figures := func(lag, ms int64, percent int) mirror.Figures {
		return mirror.Figures{Partitions: 5, Offsets: 1e6, LagRecords: &lag, LagMs: &ms, Percent: &percent, Checked: mirrorNow}
	}
	m := mirror.Status{
		Name: "old", State: mirror.StateStopped, Source: "kafka:9092", SourceCluster: "c\x1b[2J", Figures: figures(251_000, 7_500_000, 99),
		States: map[mirror.State]int{mirror.StateFollowing: 996, mirror.StateCopying: 1, mirror.StateStopped: 1, mirror.StateReversed: 2},
		Copied: map[string]int64{"groups": 12, "acls": 1, "quotas": 0}, LagUnknown: 1,
		Problems: []mirror.Problem{{Kind: mirror.ProblemMissed, What: "the source has deleted\n7 offsets", Remedy: "raise its retention"}},
	}
	m.Partitions, m.Offsets, m.OffsetsPerSecond, m.BytesPerSecond = 5000, 1e9, 20_000, 20<<20
	for n := range 10 {
		m.Problems = append(m.Problems, mirror.Problem{Kind: mirror.ProblemWarning, What: fmt.Sprint("warning ", n)})
	}
	for n := range 1000 {
		m.Topics = append(m.Topics, mirror.TopicStatus{Name: fmt.Sprintf("t%03d", n), State: mirror.StateFollowing, Figures: figures(0, 0, 100)})
	}
	m.Topics[500].Missed = 7
	m.Topics[600].Figures = figures(1000, 340, 99)
	m.Topics[700].State, m.Topics[700].Figures = mirror.StateCopying, figures(250_000, 7_500_000, 75)
	m.Topics[700].BytesPerSecond, m.Topics[700].LeftMs = 20<<20, new(int64(95_400))
	m.Topics[800] = mirror.TopicStatus{Name: "t\x1b[2J", State: mirror.StateStopped, Reason: "it was created again; delete it here"}
	return m
}

// Goal: what the commands of mirrors print stays, begins with what is wrong, fits a screen, and cannot steer a terminal. Method: made-up
// results, against a golden file.
func TestMirrorOutput(t *testing.T) {
	var printed strings.Builder
	s := &shell{Process: Process{Stdout: &printed, Stderr: &printed}}
	step := func(title string, print func() error) {
		fmt.Fprintf(&printed, "== %s\n", title)
		if err := print(); err != nil {
			fmt.Fprintf(&printed, "exit %d\n", s.report(t.Context(), err))
		}
	}
	last := mirror.Figures{
		Partitions: 2, Offsets: 200, LagRecords: new(int64), LagMs: new(int64(3_600_000)), Percent: new(100), Stale: true,
		Checked: mirrorNow.Add(-time.Hour),
	}
	paused := mirror.Status{
		WithoutID: 2,
		Name:      "site", State: mirror.StatePaused, Source: "b:9092", Figures: last, States: map[mirror.State]int{mirror.StatePaused: 1},
		Problems: []mirror.Problem{{Kind: mirror.ProblemPaused, What: "the mirror is paused", Remedy: "millstream mirror resume site"}},
		Topics:   []mirror.TopicStatus{{Name: "orders", State: mirror.StatePaused, Figures: last}},
	}
	plan := mirror.Plan{
		SourceCluster: "c1", Topics: []mirror.PlannedTopic{{Name: "orders", Partitions: 3, Offsets: 900, Bytes: 1 << 20}},
		Copied: map[string]int64{"groups": 2}, Findings: []mirror.Finding{
			{Subject: "topic logs", What: "it exists here", Remedy: "delete or exclude it", Blocks: true},
			{Subject: "user \x1b[2J", What: "its password cannot be read"},
		},
	}
	verified := mirror.Verification{Topics: []mirror.VerifiedTopic{
		{Name: "a", Verdict: mirror.Differs, Records: 4, Details: []string{"partition 0, offset 4: the values differ"}},
		{Name: "b", Verdict: mirror.Incomparable}, {Name: "c", Verdict: mirror.Equal, Records: 9, Behind: 2, Expired: 1},
	}}
	promoted := mirror.Promoted{Topics: []mirror.PromotedTopic{
		{Name: "a", Cut: make([]int64, 10), Reverse: true}, {Name: "b", Cut: []int64{4}, Already: true, Forced: true, LagRecords: -1},
		{Name: "c", Cut: []int64{7, 8}, Forced: true, LagRecords: 12, LagKnownMs: mirrorNow.Add(-90 * time.Second).UnixMilli()},
	}}
	idle := mirror.Promoted{Topics: []mirror.PromotedTopic{
		{Name: "seen", Cut: []int64{3}, Forced: true},
		{Name: "lost", Cut: []int64{3}, Forced: true, LagKnownMs: mirrorNow.Add(-time.Minute).UnixMilli()},
	}}
	step("status", func() error { return s.printMirror(busyMirror(), false, mirrorNow) })
	step("paused", func() error { return s.printMirror(paused, false, mirrorNow) })
	step("ls", func() error { return s.show("table", mirrorListing([]mirror.Status{busyMirror(), paused}, mirrorNow)) })
	step("dry run", func() error { return s.printPlan(plan, true) })
	step("its verdict", func() error { return blockedBy(&plan, "not everything would be copied", misread) })
	step("verify", func() error { return s.show("table", verificationListing(verified)) })
	for from := range 4 {
		step("its verdict", func() error { return s.judgeVerification("old", mirror.Verification{Topics: verified.Topics[from:]}) })
	}
	step("promote", func() error { return s.show("table", promotionListing(promoted, false, mirrorNow)) })
	step("promote idle topics", func() error { return s.show("table", promotionListing(idle, false, mirrorNow)) })
	added := listing{value: addedMirror{&plan, paused}}
	for _, l := range []listing{added, verificationListing(verified), promotionListing(promoted, false, mirrorNow)} {
		step("json", func() error { return s.show("json", l) })
	}
	golden(t, "mirror.txt", printed.String())
	if strings.Contains(printed.String(), "\x1b") {
		t.Error("an escape sequence is printed")
	}
}

// Goal: options, files and words become the right settings, and no error shows a secret. Method: command lines that are only parsed.
func TestMirrorSettings(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"password": "hush\r\n", "empty": "\n", "kerberos": "security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI\nsasl.password=hush\n",
		"client": "bootstrap.servers=a:1\r\nsecurity.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=ann\nsasl.password=hush\nacks=all\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for line, want := range map[string]string{
		"--from kafka://a:1,b:2,kafka://c:3/": "bootstrap.servers=a:1,b:2,c:3",
		"--rate 1MiB --tasks 3 --acls --quotas=false": "max.bytes.per.second=1048576 sync.acls.enabled=true sync.quotas.enabled=false " +
			"tasks.max=3",
		"--topics a.* --groups g x=a=b y=":                  "groups.regex=g source.topics source.topics.regex=a.* x=a=b y",
		"--registry http://r --set-file password=@password": "password=hush source.registry.url=http://r",
		"--command-config @client --from b:2 username=bob": "bootstrap.servers=b:2 password=hush sasl.mechanism=plain " +
			"security.protocol=sasl_ssl username=bob",
		"--from kafka://ann:hush@a:1": "exit 2", "--from mqtt://a:1": "exit 2", "hush": "exit 2", "--topics=": "exit 2", "--rate fast": "exit 2",
		"--set-file hush": "exit 2", "--set-file password=@empty": "exit 1", "--set-file password=@missing": "exit 3",
		"--command-config @kerberos": "exit 1",

		"--from nats://a:1,tls://b:2": "url=nats://a:1,tls://b:2", "--from nats://ann:hush@a:1": "exit 2", "--from nats://a:1 --acls": "exit 2",
	} {
		var got []string
		var said strings.Builder
		s := &shell{Process: Process{Stdout: &said, Stderr: &said}}
		app := &urfave.App{Flags: mirrorSettingFlags(), DisableSliceFlagSeparator: true, Action: func(c *urfave.Context) error {
			all, err := s.mirrorSettings(c, c.Args().Slice())
			for _, key := range slices.Sorted(maps.Keys(all)) {
				if all[key] != nil {
					key += "=" + *all[key]
				}
				got = append(got, key)
			}
			return err
		}}
		args := strings.Fields("millstream " + strings.NewReplacer(" @", " "+dir+"/", "=@", "="+dir+"/").Replace(line))
		if code := s.report(t.Context(), app.Run(args)); code != exitOK {
			got = []string{fmt.Sprint("exit ", code)}
		}
		if strings.Join(got, " ") != want || strings.Contains(said.String(), "hush") {
			t.Errorf("%s: %q, want %q; it says %s", line, got, want, &said)
		}
	}
}

// Goal: --wait with named topics waits for the first look at their groups or originals, and for no other topic's lag. Method: a table, and
// a mirror whose only topic is promoted.
func TestMirrorWaitsForGroups(t *testing.T) {
	topics := []mirror.TopicStatus{
		{Name: "a", State: mirror.StateFollowing}, {Name: "b", State: mirror.StatePromoted}, {Name: "c", State: mirror.StateCopying},
	}
	for name, want := range map[string][2]bool{"a": {true, false}, "b": {true, false}, "c": {}, "absent": {}} {
		for i, pending := range []bool{false, true} {
			if got := hasCaughtUp(mirror.Status{Topics: topics, GroupsPending: pending}, []string{name}); got != want[i] {
				t.Errorf("topic %s, groups pending: %t: got %t", name, pending, got)
			}
		}
	}
	promoted := []mirror.TopicStatus{{Name: "b", State: mirror.StatePromoted, Promoted: time.Unix(1, 0)}}
	for _, looked := range []bool{false, true} {
		if got := hasCaughtUp(mirror.Status{Topics: promoted, CaughtUp: looked}, []string{"b"}); got != looked {
			t.Errorf("looked: %t: got %t", looked, got)
		}
	}
}
