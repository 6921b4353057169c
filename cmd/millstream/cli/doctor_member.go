package cli

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/health"
)

// doctorPatience bounds one question to a member.
const doctorPatience = 10 * time.Second

// member asks the running member. id is the cluster that it should belong to, if that is known.
func (e *examination) member(id string) {
	code, health, err := e.get("/healthz")
	if err != nil || code == http.StatusBadRequest { // which is what plain text gets at a door with TLS
		if f := e.way.atOdds(e.ctx); f != nil {
			e.bad("member", f.try, "%s: %s", f.what, f.why)
			return
		}
	}
	if err != nil {
		mend := "millstream doctor --http ADDRESS, or set " + httpDoor.variable + " (" + grpcDoor.variable + " is for gRPC); " +
			"if no node runs: millstream server --data " + e.place()
		if e.dir != "" { // somebody has the directory
			mend = "millstream doctor --data " + e.dir + " --http ADDRESS, or stop the node"
		}
		e.bad("member", mend, "no node answers at %s: %v", e.addr, err)
		return
	}
	metrics := e.metrics()
	if is := metrics.cluster; id != "" && is != "" && is != id {
		e.bad("member", "millstream doctor --data "+e.dir+" --http ADDRESS", "the node at %s is of cluster %s, not %s",
			e.addr, is, id)
		return
	}
	e.wellbeing(code, health)
	e.apart()
	if e.keptOut(metrics) {
		return
	}
	e.counted(metrics)
	e.memory()
	var d cluster.DamageReport
	code, text, err := e.get("/damage")
	if err == nil && code != http.StatusOK {
		err = errors.New(strings.TrimSpace(text))
	}
	if err == nil {
		err = json.Unmarshal([]byte(text), &d)
	}
	if err != nil {
		e.warn("records", "", "the node does not tell what is damaged: %v", err)
		return
	}
	e.lost(d.Lost)
	e.damaged(d.Ranges, func(r cluster.DamagedRange) bool {
		return !slices.ContainsFunc(d.ReadOnly, func(p cluster.ReadOnlyPartition) bool {
			return p.Topic == r.Topic && p.Partition == r.Partition
		})
	})
	if d.Unlisted > 0 {
		e.bad("records", e.restore(), "%d more damaged ranges were found", d.Unlisted)
	}
	if len(d.Ranges) == 0 {
		e.ok("records", "readers have met no damage; with the node stopped, millstream doctor --data DIR reads all of it")
	}
}

// wellbeing tells what the member says of itself.
func (e *examination) wellbeing(code int, health string) {
	if code != http.StatusOK {
		e.bad("member", "look at its log, and restart it", "%s", health)
		return
	}
	e.ok("member", "answers at %s", e.addr)
	for line := range strings.Lines(health) {
		if says, ok := strings.CutPrefix(strings.TrimSpace(line), "note: "); ok {
			e.note(says)
		}
	}
	switch code, ready, err := e.get("/readyz"); {
	case err != nil:
		e.bad("ready", "look at its log", "readiness is not told: %v", err)
	case code != http.StatusOK:
		reasons, _, _ := strings.Cut(ready, "\nnote:")
		e.unready(reasons)
	default:
		e.ok("ready", "it serves all that lives on it")
	}
}

// unready reports the reasons of /readyz as one finding, with the first remedy among them.
func (e *examination) unready(reasons string) {
	var all []string
	first := ""
	for line := range strings.Lines(reasons) {
		says, remedy, _ := strings.Cut(strings.TrimSpace(line), health.BeforeRemedy)
		all, first = append(all, says), cmp.Or(first, remedy)
	}
	e.bad("ready", first, "%s", strings.Join(all, "; "))
}

// counted judges what the member counts.
func (e *examination) counted(m counts) {
	if !m.told {
		e.warn("metrics", "", "the node tells no metrics")
		return
	}
	e.space(int64(m.sum["millstream_store_free_bytes"]))
	e.openFiles("the node", uint64(m.sum["process_max_fds"]))
	if slow, told := m.sum["millstream_engine_slow_groups_total"]; slow > 0 {
		e.warn("disk", "iostat -x 1", "the disk took a second or more for %v of %v groups of writes", slow,
			m.sum["millstream_engine_group_seconds_count"])
	} else if told {
		e.ok("disk", "no group of writes took a second or more")
	}
	panics := m.sum["millstream_kafka_handler_panics_total"] + m.sum["millstream_grpc_handler_panics_total"]
	if restarts := m.sum["millstream_actors_restarts_total"]; panics+restarts > 0 {
		e.warn("faults", "look at its log for \"panic\" and report what stands there",
			"%v requests and %v actors met a fault of the program since it started, and were begun again", panics, restarts)
	}
}

// farApart is from where on two clocks tell different times: what a member answers is whole seconds.
const farApart = 5 * time.Second

// apart compares the clock of the member with the one here. Records carry the clients' time or the member's, so
// retention, windows and lookups by time go wrong where they differ.
func (e *examination) apart() {
	if e.memberTime.IsZero() {
		return
	}
	ahead := e.memberTime.Sub(e.askedAt).Round(time.Second)
	if ahead < farApart && ahead > -farApart {
		e.ok("clocks", "the node's clock and the one here agree")
		return
	}
	way := "ahead of"
	if ahead < 0 {
		ahead, way = -ahead, "behind"
	}
	e.warn("clocks", "timedatectl set-ntp true   (there and here)", "the node's clock is %s %s the one here", ahead, way)
}

// counts are metrics, summed over their labels.
type counts struct {
	told    bool
	sum     map[string]float64
	cluster string
	code    int    // of the answer
	refusal string // its text, where they are not told
}

var clusterLabel = regexp.MustCompile(`^millstream_member_info\{cluster="([^"]*)"`)

func (e *examination) metrics() counts {
	code, text, err := e.get("/metrics")
	m := counts{told: err == nil && code == http.StatusOK, sum: map[string]float64{}, code: code}
	if !m.told {
		m.refusal = text
	}
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		line := lines.Text()
		if found := clusterLabel.FindStringSubmatch(line); found != nil {
			m.cluster = found[1]
		}
		end := strings.LastIndexByte(line, ' ')
		if end < 0 || strings.HasPrefix(line, "#") {
			continue
		}
		name, _, _ := strings.Cut(line[:end], "{")
		if v, err := strconv.ParseFloat(line[end+1:], 64); err == nil {
			m.sum[name] += v
		}
	}
	return m
}

// get asks the member's HTTP door.
func (e *examination) get(path string) (code int, text string, err error) {
	req, err := http.NewRequestWithContext(e.ctx, http.MethodGet, scheme(e.way.tls != nil)+e.way.addr+path, nil)
	if err != nil {
		return 0, "", fmt.Errorf("%q is no address: %w", e.addr, err)
	}
	if e.way.token != "" {
		req.Header.Set("Authorization", "Bearer "+e.way.token)
	} else if e.way.user != "" {
		req.SetBasicAuth(e.way.user, e.way.password)
	}
	c := http.Client{
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: e.way.tls}, Timeout: doctorPatience,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // a login goes nowhere else
	}
	resp, err := c.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	if at, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		e.memberTime, e.askedAt = at, time.Now()
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, 64<<20))
	return resp.StatusCode, string(b), err
}
