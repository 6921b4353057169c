package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/connectworker"
)

const (
	inputName = "in.txt"
	pollEvery = 50 * time.Millisecond
	limit     = 10 * time.Minute // of one connector
	converter = "org.apache.kafka.connect.storage.StringConverter"
)

// rounds name the topics and the files. The last one counts.
var rounds = []string{"warm", "measured"}

// repetition measures both directions, and stops the system.
func (s *system) repetition(out *measure.Results, n, records int) error {
	defer s.stop()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.kafka))
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	for _, way := range []string{inward, outward} {
		var costs map[string]*cost
		for _, round := range rounds {
			if way == inward {
				costs, err = s.fill(admin, round, records)
			} else {
				costs, err = s.drain(round, records)
			}
			if err != nil {
				return fmt.Errorf("%s with %s: %w", way, s.source, err)
			}
		}
		for _, subject := range slices.Sorted(maps.Keys(costs)) {
			out.Add(way+"/"+subject, n, costs[subject].figures(records))
		}
	}
	return nil
}

func (s *system) fill(admin *kadm.Client, topic string, records int) (map[string]*cost, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if _, err := admin.CreateTopic(ctx, 1, 1, nil, topic); err != nil {
		return nil, err
	}
	return s.watch("in-"+topic, map[string]string{"connector.class": s.source, "file": s.prefix + inputName, "topic": topic}, func() bool {
		ends, _ := admin.ListEndOffsets(ctx, topic) // a new topic may not be known yet
		end, _ := ends.Lookup(topic, 0)
		return end.Offset >= int64(records)
	})
}

func (s *system) drain(topic string, records int) (map[string]*cost, error) {
	name := topic + ".txt"
	path := filepath.Join(s.files, name)
	costs, err := s.watch("out-"+topic, map[string]string{"connector.class": s.sink, "file": s.prefix + name, "topics": topic}, func() bool {
		info, err := os.Stat(path)
		return err == nil && info.Size() >= int64(records)*lineBytes
	})
	if err != nil {
		return nil, err
	}
	want, err := digest(filepath.Join(s.files, inputName))
	got, again := digest(path)
	if !bytes.Equal(got, want) {
		err = errors.Join(err, errors.New("INVALID: the file that came out is not the one that went in"))
	}
	return costs, errors.Join(err, again, os.Remove(path))
}

func digest(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	h := sha256.New()
	_, err = io.Copy(h, f)
	return h.Sum(nil), errors.Join(err, f.Close())
}

// watch runs a connector until it is done, and returns the cost for each subject.
func (s *system) watch(name string, config map[string]string, done func() bool) (map[string]*cost, error) {
	config["key.converter"], config["value.converter"] = converter, converter
	costs := map[string]*cost{}
	sample := func() (err error) {
		for subject, pids := range s.subjects {
			if costs[subject] == nil {
				costs[subject] = &cost{}
			}
			err = errors.Join(err, costs[subject].sample(pids))
		}
		return err
	}
	if err := errors.Join(sample(), connectworker.Create(s.http, name, config)); err != nil {
		return nil, err
	}
	tick, deadline := time.NewTicker(pollEvery), time.Now().Add(limit)
	defer tick.Stop()
	for over := false; !over; {
		if (<-tick.C).After(deadline) {
			status, _ := connectworker.Call(s.http, http.MethodGet, "/connectors/"+name+"/status", nil) // it only adds to the error
			return nil, fmt.Errorf("it was not done within %s: %s", limit, status)
		}
		over = done()
		if err := sample(); err != nil {
			return nil, err
		}
	}
	_, err := connectworker.Call(s.http, http.MethodDelete, "/connectors/"+name, nil)
	return costs, err
}

// cost is the resource use of some processes between the first sample and the last.
type cost struct {
	begin, end     time.Time
	before, cpu    time.Duration
	resident, anon int64 // peak, in bytes
}

func (c *cost) sample(pids []int) error {
	var resident, anon int64
	c.end, c.cpu = time.Now(), 0
	for _, pid := range pids {
		cpu, err1 := measure.CPU(pid)
		all, err2 := measure.ResidentMemory(pid)
		own, err3 := measure.AnonymousMemory(pid)
		if err := errors.Join(err1, err2, err3); err != nil {
			return err
		}
		c.cpu, resident, anon = c.cpu+cpu, resident+all, anon+own
	}
	if c.begin.IsZero() {
		c.begin, c.before = c.end, c.cpu
	}
	c.resident, c.anon = max(c.resident, resident), max(c.anon, anon)
	return nil
}

func (c *cost) figures(records int) map[string]float64 {
	cpu := max(c.cpu-c.before, 10*time.Millisecond) // the resolution of the kernel's counter
	return map[string]float64{
		"records_per_cpu_s": float64(records) / cpu.Seconds(), "records_per_s": float64(records) / c.end.Sub(c.begin).Seconds(),
		"resident_mb": float64(c.resident) / 1e6, "anon_mb": float64(c.anon) / 1e6,
	}
}
