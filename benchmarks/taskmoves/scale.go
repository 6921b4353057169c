package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/client"
)

const wordsPerLine = 8

// scale counts words on one node and on three, each limited to 0.4 of a core. Three with one replica do the work of one; with the
// defaults each of them also stores every record, and runs standby tasks.
func (c settings) scale(ctx context.Context, out *measure.Results) error {
	subjects := []struct {
		name            string
		nodes, replicas int
	}{{"words/one", 1, 1}, {"words/three, one replica", 3, 1}, {"words/three, defaults", 3, 0}}
	for n := range c.Repetitions {
		for _, s := range subjects {
			err := c.withNodes(ctx, s.nodes, Setup{Partitions: 6, Replicas: s.replicas}, func(w nodeSet) error {
				if err := errors.Join(w.run(ctx, words), w[0].PauseApp(ctx, words), w[0].writeLines(ctx, c.lines)); err != nil {
					return err
				}
				figures, err := c.countWords(ctx, w)
				out.Add(s.name, n, figures)
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	for _, s := range subjects[1:] {
		out.Ratio("lines_per_s", s.name, subjects[0].name, "≥ 2.3")
	}
	return nil
}

func (m *node) writeLines(ctx context.Context, lines int) error {
	next := rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.1, 1, 9_999).Uint64
	return client.SendAll(ctx, m.Client, input, func(yield func(string, string) bool) {
		for n := range lines {
			var line []byte
			for range wordsPerLine {
				line = fmt.Appendf(line, "word%d ", next())
			}
			if !yield(fmt.Sprint(n), string(line)) {
				return
			}
		}
	})
}

// countWords resumes a paused count, and waits until every update is written. It kills the nodes afterwards.
func (c settings) countWords(ctx context.Context, w nodeSet) (map[string]float64, error) {
	before := make([]time.Duration, len(w))
	for i, m := range w {
		if !c.Quick {
			group, err := throttle(m.process.Pid())
			defer func() { m.kill(); _ = os.Remove(group) }() // only an empty control group can be removed
			if err != nil {
				return nil, fmt.Errorf("limit a node to a part of a core: %w", err)
			}
		}
		before[i], _ = measure.CPU(m.process.Pid()) // 0 if the system does not report it
	}
	began := time.Now()
	err := w[0].ResumeApp(ctx, words)
	for updates := 0; err == nil && updates < c.lines*wordsPerLine; {
		<-time.After(100 * time.Millisecond)
		var logs []client.PartitionLog
		logs, err = w[0].DescribeLogs(ctx, output.Name)
		updates = 0
		for _, l := range logs {
			updates += int(l.End)
		}
	}
	figures := map[string]float64{"lines_per_s": float64(c.lines) / time.Since(began).Seconds()}
	for i, m := range w {
		after, _ := measure.CPU(m.process.Pid())
		used := (after - before[i]).Seconds()
		figures["cpu_s"], figures["busiest_cpu_s"] = figures["cpu_s"]+used, max(figures["busiest_cpu_s"], used)
	}
	return figures, err
}

// throttle puts a process into a control group of its own that gets 40 of each 100 ms, and returns the group's folder.
func throttle(pid int) (group string, err error) {
	root, quota := "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"
	if _, err := os.Stat(filepath.Join(root, quota)); err != nil { // version 2
		root, quota = "/sys/fs/cgroup", "cpu.max"
	}
	if group, err = os.MkdirTemp(root, "taskmoves-"); err != nil {
		return "", err
	}
	return group, errors.Join(os.WriteFile(filepath.Join(group, quota), []byte("40000"), 0),
		os.WriteFile(filepath.Join(group, "cgroup.procs"), fmt.Append(nil, pid), 0))
}
