package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/topology"
)

const (
	killedName = "exactly once/after kill -9"

	// untilKilled is the value of -hold for a process that is killed while it works.
	untilKilled = "until-killed"
)

// killed makes a process fill a state store with exactly-once processing and die in a transaction. It then measures the time to
// the first committed output.
func (c settings) killed(dir string, out *measure.Results, n int) error {
	cmd := exec.Command(c.self, "-dir", dir, "-value", fmt.Sprint(c.valueBytes), "-keys", fmt.Sprint(c.keys), "-hold", untilKilled)
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != -1 {
		return fmt.Errorf("the process was not killed: %w", err)
	}
	return c.restart(dir, newModifier("killed", true, topology.ExactlyOnce()), killedName, out, n)
}

// workUntilKilled runs in that process: it writes all keys, then updates a tenth of them, and dies halfway through.
func (c settings) workUntilKilled() error {
	m, err := startMember(c.Dir)
	if err != nil {
		return err
	}
	x := newModifier("killed", true, topology.ExactlyOnce())
	if err = m.create(1, x.app+"-changes", x.app+"-probes"); err == nil {
		err = m.produce(c.keys+c.keys/10, func(i int) client.Record { return c.changeOf(x, uint64(i%c.keys), 0) })
	}
	if err != nil {
		return errors.Join(err, m.Close())
	}
	a, err := m.run(x.builder())
	if err == nil {
		err = a.await(func() (bool, error) { return x.done.Load() >= int64(c.keys+c.keys/20), nil })
	}
	self, err2 := os.FindProcess(os.Getpid())
	if err = errors.Join(err, err2); err == nil {
		err = self.Kill()
		<-time.After(patience)
	}
	return err
}
