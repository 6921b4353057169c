package main

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"os/exec"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

func (b *bench) memory(ctx context.Context) {
	n := b.newNode(ctx, subject{"encrypted", b.binary, true}, workers, nil)
	n.measureMemory(ctx, "memory/1x")
	n.write(ctx, 3*b.mb)
	n.measureMemory(ctx, "memory/4x")
	for _, figure := range []string{"create_anon_mb", "verify_anon_mb", "restore_anon_mb"} {
		b.out.Ratio(figure, "memory/4x", "memory/1x", "about 1")
	}
}

func (n *node) measureMemory(ctx context.Context, name string) {
	for repetition := range n.Repetitions {
		n.check(n.Stop()) // gives back the memory of earlier work
		n.start()
		create, location := n.create(ctx)
		n.out.Add(name, repetition, map[string]float64{
			"create_anon_mb":  n.peakMB(create, n.Pid()),
			"verify_anon_mb":  n.peakMB(n.atLocation(ctx, "verify", location), 0),
			"restore_anon_mb": n.peakMB(n.atLocation(ctx, "restore", location, "--data", n.path("restored")), 0),
		})
		n.check(os.RemoveAll(n.path("restored")))
	}
}

// peakMB runs a command, and returns the most anonymous memory that a process has had meanwhile; pid 0 is the command itself.
func (n *node) peakMB(cmd *exec.Cmd, pid int) float64 {
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	n.check(cmd.Start())
	pid = cmp.Or(pid, cmd.Process.Pid)
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for peak := int64(0); ; {
		select {
		case <-tick.C:
			now, _ := measure.AnonymousMemory(pid) // a command that has just ended has none
			peak = max(peak, now)
		case err := <-ended:
			if err != nil {
				n.t.Fatalf("%s: %v\n%s", cmd, err, &out)
			}
			return float64(peak) / megabyte
		}
	}
}
