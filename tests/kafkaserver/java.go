package kafkaserver

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// ScriptJVM are the options that Kafka's own scripts give a JVM, except for the heap size.
var ScriptJVM = []string{
	"-XX:-UseSerialGC", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
	"-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15",
}

// Java is a running JVM.
type Java struct {
	begin time.Time
	cmd   *exec.Cmd
	alive io.Closer // the JVM halts when this closes, as it does when this process dies
	ended chan struct{}
}

// StartJava runs the source of a class in dir, with a file of these properties as its argument. The class has to halt when its
// standard input closes. What it prints goes to the file "log". Of the options, only Fast and JVM apply.
func StartJava(dir, class string, source, properties []byte, jars string, o Options) (*Java, error) {
	file := class + ".java"
	err := errors.Join(os.WriteFile(filepath.Join(dir, "server.properties"), properties, 0o600),
		os.WriteFile(filepath.Join(dir, file), source, 0o600))
	if err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // the child has its own
	flags := []string{"-Xmx1g", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}
	program := []string{"-cp", jars, file}
	if o.Fast { // the compiler is no part of the time and the memory that are measured
		if said, err := exec.Command("javac", "-proc:none", "-cp", jars, filepath.Join(dir, file)).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("javac: %w\n%s", err, said)
		}
		flags, program = []string{"-Xmx1g"}, []string{"-cp", jars + string(os.PathListSeparator) + ".", class}
	}
	flags = append(flags, "-XX:-UsePerfData", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn")
	j := &Java{cmd: exec.Command("java", slices.Concat(flags, o.JVM, program, []string{"server.properties"})...), ended: make(chan struct{})}
	j.cmd.Dir, j.cmd.Stdout, j.cmd.Stderr = dir, log, log
	if j.alive, err = j.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	j.begin = time.Now()
	if err := j.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		_ = j.cmd.Wait() // why it ended is in its log
		close(j.ended)
	}()
	return j, nil
}

// Pid is the id of the process.
func (j *Java) Pid() int { return j.cmd.Process.Pid }

// Ended is closed when the process has ended.
func (j *Java) Ended() <-chan struct{} { return j.ended }

// Kill ends the process and waits for that. It is idempotent.
func (j *Java) Kill() {
	_ = j.cmd.Process.Kill() // it may have ended
	<-j.ended
	_ = j.alive.Close()
}
