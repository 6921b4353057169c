package venue

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"time"
)

// Process is Start for a job in another process. That process must exit when its standard input closes, so that it cannot outlive
// this one. stop closes the input or, with kill, kills the process. The process's output goes to standard error.
func (v *Venue) Process(ctx context.Context, name string, cmd *exec.Cmd, kill bool) (stop func() error) {
	return v.Go(ctx, name, func(ctx context.Context) error {
		cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
		cmd.Env = append(cmd.Environ(), "TMPDIR="+v.dir) // so that a killed process leaves no files
		input, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		if err := cmd.Start(); err != nil {
			return err
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		select {
		case err := <-ended:
			return errors.Join(errors.New("it has ended by itself"), err)
		case <-ctx.Done():
		}
		if !kill {
			_ = input.Close() // it fails only if the process has exited
			select {
			case err := <-ended:
				return err
			case <-time.After(Patience):
				err = errors.New("it did not end with its input, and was killed")
			}
		}
		_ = cmd.Process.Kill() // likewise
		if killed := <-ended; err != nil {
			return errors.Join(err, killed)
		}
		return nil
	})
}
