package main

import (
	"fmt"
	"strconv"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

// bar is a line at the end: the ratio of a figure of two subjects of one trial, or with no `to` the figure
// itself. It holds when it is at least, or at most, so much; with neither it is only told.
type bar struct {
	figure, of, to string
	least, most    float64
}

// rates are the bars of a produce trial: against kfake, Redis always and JetStream sync always.
func rates(kfake, redis, jetstream string) []bar {
	all := []bar{}
	for _, b := range []struct{ to, least string }{{kfakeSync, kfake}, {redisAlways, redis}, {jsAlways, jetstream}} {
		v, _ := strconv.ParseFloat(b.least, 64) // "" is 0: told only
		all = append(all, bar{figure: "rate_per_s", of: millKafka, to: b.to, least: v})
	}
	for _, to := range []string{redisSecond, jsDefault} {
		all = append(all, bar{figure: "rate_per_s", of: millLoose, to: to})
	}
	return all
}

// natsRates are the bars of the NATS door in a produce trial. It is durable, and is held against JetStream that is not.
func natsRates(least float64) []bar {
	return []bar{
		{figure: "rate_per_s", of: millNATS, to: jsDefault, least: least},
		{figure: "server_cpu_s_per_m", of: millNATS, to: jsDefault, most: 0.5},
	}
}

// kafkaRates are the bars of a produce trial beside Apache Kafka. Millstream is durable, and is held against Kafka that is not.
func kafkaRates(least float64) []bar {
	return []bar{
		{figure: "rate_per_s", of: millKafka, to: kafkaDefault, least: least},
		{figure: "rate_per_s", of: millKafka, to: kafkaFlush},
		{figure: "rate_per_s", of: millLoose, to: kafkaDefault, least: 1.3},
		{figure: "server_cpu_s_per_m", of: millKafka, to: kafkaDefault, most: 0.7},
		{figure: "server_cpu_s_per_m", of: millLoose, to: kafkaDefault, most: 0.7},
		{figure: "server_rss_mb", of: millKafka, to: kafkaDefault},
		{figure: "rate_per_s", of: millGRPC, to: millKafka, least: 0.9},
	}
}

// nearDisk is how near durable writing comes to what the disk takes from a program that does nothing else.
var nearDisk = bar{figure: "mb_per_s", of: millKafka, to: rawAppends}

// threes are the bars of a produce trial with three servers each.
func threes() []bar {
	return []bar{
		{figure: "rate_per_s", of: millThree, to: jsThree, least: 2},
		{figure: "server_cpu_s_per_m", of: millThree, to: jsThree, most: 0.33},
	}
}

// doors is how far the gRPC door may be behind.
var doors = bar{figure: "rate_per_s", of: millGRPC, to: millKafka, least: 0.8}

func atMost(figure, of string, v float64) bar { return bar{figure: figure, of: of, most: v} }

func (b bar) want() string {
	switch {
	case b.least > 0:
		return fmt.Sprintf("≥ %g", b.least)
	case b.most > 0:
		return fmt.Sprintf("≤ %g", b.most)
	}
	return ""
}

func (b bar) holds(v float64) bool {
	return v > 0 && v >= b.least && (b.most == 0 || v <= b.most)
}

// tell prints the bar, and whether it holds, for subjects by their names. judged is false where it is only told, or one of its
// subjects was left out.
func (b bar) tell(out *measure.Results, subjects map[string]string) (judged, holds bool) {
	of, to := subjects[b.of], subjects[b.to]
	v := out.MedianOf(of, b.figure)
	if v == 0 || b.to != "" && to == "" {
		return false, false
	}
	if b.to != "" {
		other := out.MedianOf(to, b.figure)
		if other == 0 {
			out.Ratio(b.figure, of, to, "") // says that there is none
			return false, false
		}
		v /= other
	}
	want := b.want()
	judged, holds = want != "", want != "" && b.holds(v)
	switch {
	case holds:
		want += ": holds"
	case judged:
		want += ": missed"
	}
	if b.to == "" {
		out.Bar(b.figure, of, want)
	} else {
		out.Ratio(b.figure, of, to, want)
	}
	return judged, holds
}

// conclude prints the ratios beside their bars. Error: a run was not valid, or failed.
func (c settings) conclude(out *measure.Results) error {
	bars, held, bad := 0, 0, 0
	for _, t := range c.trials() {
		subjects := map[string]string{}
		for _, s := range t.subjects(c) {
			subjects[s.name] = t.subject(s)
			if out.MedianOf(t.subject(s), invalidFigure)+out.MedianOf(t.subject(s), failedFigure) > 0 {
				bad++
			}
		}
		for _, b := range t.barsOf(c.set) {
			judged, holds := b.tell(out, subjects)
			if judged {
				bars++
			}
			if holds {
				held++
			}
		}
	}
	out.Note("%d of %d bars hold", held, bars)
	if bad > 0 {
		return fmt.Errorf("%d subjects have runs that are INVALID or FAILED: see above", bad)
	}
	return nil
}
