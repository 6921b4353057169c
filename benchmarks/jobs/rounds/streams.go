package rounds

import (
	"context"
	_ "embed" // the job in Java
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

//go:embed Words.java
var javaSource []byte

// Streams is the word count in Kafka Streams, compiled.
type Streams struct{ jars, dir string }

// CompileStreams compiles the job with the class path jars into dir, which will also hold its state stores.
func CompileStreams(jars, dir string) (Streams, error) {
	source := filepath.Join(dir, "Words.java")
	if err := os.WriteFile(source, javaSource, 0o600); err != nil {
		return Streams{}, err
	}
	if said, err := exec.Command("javac", "-cp", jars, source).CombinedOutput(); err != nil {
		return Streams{}, fmt.Errorf("javac: %w\n%s", err, said)
	}
	return Streams{jars, dir}, nil
}

// On starts the job against the server at address, with more properties KEY=VALUE.
func (s Streams) On(address string, properties ...string) Start {
	return func(ctx context.Context, app string) (int, func() error, error) {
		return Child(ctx, "java", append([]string{
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", s.jars + string(os.PathListSeparator) + s.dir, "Words",
			"application.id=" + app, "bootstrap.servers=" + address, "state.dir=" + filepath.Join(s.dir, app), "commit.interval.ms=100",
			"consumer.isolation.level=read_committed", fmt.Sprint("num.stream.threads=", runtime.NumCPU()),
		}, properties...)...)
	}
}

// Child starts a program that ends when its standard input closes.
func Child(ctx context.Context, program string, args ...string) (pid int, wait func() error, err error) {
	cmd := exec.CommandContext(ctx, program, args...)
	var log strings.Builder
	input, err := cmd.StdinPipe()
	if err != nil {
		return 0, nil, err
	}
	cmd.Stderr, cmd.Cancel, cmd.WaitDelay = &log, input.Close, time.Minute
	if err := cmd.Start(); err != nil {
		return 0, nil, err
	}
	return cmd.Process.Pid, func() error {
		if err := cmd.Wait(); cmd.ProcessState == nil || !cmd.ProcessState.Success() {
			return fmt.Errorf("%s: %w\n%s", program, err, &log)
		}
		return nil
	}, nil
}
