package exec

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

const (
	maxLineBytes    = 16 << 20
	grace           = 2 * time.Second // for a program to exit after its input ends
	logsASecond     = 100
	lastStderrLines = 5 // lines of its standard error that an error shows
)

// process is one run of a program.
type process struct {
	name  string
	cmd   *exec.Cmd
	in    *os.File
	pipes []*os.File // the read ends
	// lines delivers the standard output, in batches of the lines that are available. It is closed at the end of the output.
	lines chan [][]byte

	stopping, exited chan struct{}
	work             sync.WaitGroup
	exit, unread     error
	stderrTail       []string
}

func start(t connect.Task, env ...string) (_ *process, err error) {
	program, err := t.Program(t.Config["program"])
	if err != nil {
		return nil, err
	}
	settings := t.Config.Below("settings.")
	maps.Copy(settings, t.Config.Below("secrets."))
	text, _ := json.Marshal(settings) // strings cannot fail
	p := &process{
		name: t.Config["program"], cmd: exec.Command(program.Command[0], program.Command[1:]...),
		lines: make(chan [][]byte, 1), stopping: make(chan struct{}), exited: make(chan struct{}),
	}
	p.cmd.Dir, p.cmd.Env = program.Dir, slices.Concat(program.Env, env, []string{
		"PYTHONUNBUFFERED=1", "PYTHONIOENCODING=utf-8", "MILLSTREAM_CONNECTOR=" + t.Connector, "MILLSTREAM_TASK=" + strconv.Itoa(t.Number),
		"MILLSTREAM_PREVIEW=" + strconv.FormatBool(t.Preview), "MILLSTREAM_SETTINGS=" + string(text),
	})
	ownGroup(p.cmd)
	// Cmd's own pipes are not used, because Wait closes them and discards unread output.
	stdin, in, errIn := os.Pipe()
	out, stdout, errOut := os.Pipe()
	log, stderr, errLog := os.Pipe()
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr, p.in, p.pipes = stdin, stdout, stderr, in, []*os.File{out, log}
	if err = errors.Join(errIn, errOut, errLog); err == nil {
		err = p.cmd.Start()
	}
	if closeAll(stdin, stdout, stderr); err != nil {
		closeAll(in, out, log)
		return nil, fmt.Errorf("starting the program %s: %w", p.name, err)
	}
	p.work.Go(func() { p.read(out) })
	p.work.Go(func() { p.log(t, log) })
	p.work.Go(func() {
		p.exit = p.cmd.Wait()
		killGroup(p.cmd) // its children would keep the pipes open
		close(p.exited)
	})
	return p, nil
}

func closeAll(files ...*os.File) {
	for _, f := range files {
		_ = f.Close() // closing a pipe has no useful error
	}
}

func (p *process) read(out io.Reader) {
	defer close(p.lines)
	r := bufio.NewReaderSize(out, 64<<10)
	var lines [][]byte
	var line []byte
	for end := false; !end; {
		part, err := r.ReadSlice('\n')
		if line = append(line, part...); len(line) > maxLineBytes {
			p.unread, line, err = fmt.Errorf("it has printed a line of more than %d bytes", maxLineBytes), nil, io.EOF
		}
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		// A partial line is dropped, unless the program exited successfully.
		if end = err != nil; !end || len(line) > 0 && p.endsWell() {
			lines = append(lines, bytes.TrimPrefix(bytes.TrimRight(line, "\r\n"), []byte("\ufeff")))
		}
		line = nil
		if ahead, _ := r.Peek(r.Buffered()); len(lines) > 0 && (end || bytes.IndexByte(ahead, '\n') < 0) {
			select {
			case p.lines <- lines:
			case <-p.stopping:
			}
			lines = nil
		}
	}
}

func (p *process) endsWell() bool {
	select {
	case <-p.exited:
		return p.exit == nil
	case <-p.stopping:
		return false
	}
}

func (p *process) log(t connect.Task, from io.Reader) {
	r := bufio.NewReaderSize(from, 2048)
	var second time.Time
	for logged := 0; ; logged++ {
		part, _, err := r.ReadLine()
		if err != nil {
			return
		}
		line := strings.ToValidUTF8(string(part), "?")
		p.stderrTail = append(p.stderrTail[max(0, len(p.stderrTail)+1-lastStderrLines):], line)
		if now := t.Now(); now.Sub(second) > time.Second {
			second, logged = now, 0
		}
		if logged < logsASecond {
			t.Logger.Info("a program says", "program", p.name, "line", line)
		}
	}
}

// stop closes the program's input, kills the program if it has not exited in time, and returns its exit status: nil for code 0.
func (p *process) stop(after time.Duration) error {
	close(p.stopping)
	closeAll(p.in)
	select {
	case <-p.exited:
	case <-time.After(after):
		killGroup(p.cmd)
		<-p.exited
	}
	for _, pipe := range p.pipes {
		_ = pipe.SetReadDeadline(time.Now().Add(grace)) // a child may have left the group
	}
	p.work.Wait()
	closeAll(p.pipes...)
	if p.unread != nil {
		return p.unread
	}
	return p.exit
}

// failure returns the error of a program that was stopped.
func (p *process) failure(why error) error {
	if len(p.stderrTail) == 0 {
		return fmt.Errorf("the program %s: %w", p.name, why)
	}
	return fmt.Errorf("the program %s: %w; its last output:\n%s", p.name, why, strings.Join(p.stderrTail, "\n"))
}
