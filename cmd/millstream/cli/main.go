package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/worker"
)

// Process is what a command line sees of the process that it runs in. Tests give their own.
type Process struct {
	Args    []string // Args[0] is the program's name
	Environ []string // KEY=value
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer
	// Connect has the connectors and transforms that the program links; the settings add what they may reach. Nil runs none.
	Connect *worker.Config

	interrupt *atomic.Pointer[context.CancelFunc] // what Ctrl-C ends in the place of the command, while it holds something

	containerMemory func() (int64, error) // nil: the process's memory is not ours to limit
}

// Main runs one command line and returns the exit code. It blocks until the command ends; an interrupt or a
// termination signal ends it in good order, a second one at once.
func Main(p Process) int {
	ending := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // else it was started by nohup, and is to outlive its terminal
		ending = append(ending, syscall.SIGHUP)
	}
	ctx, stop := context.WithCancel(context.Background())
	p.interrupt, p.containerMemory = new(atomic.Pointer[context.CancelFunc]), containerMemory
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, ending...)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()
	watching.Go(func() {
		awaitEnding(ctx, signals, p.interrupt)
		signal.Stop(signals)          // the next signal has its usual effect,
		signal.Ignore(syscall.SIGHUP) // but a terminal that goes may say so twice
		stop()
	})
	return run(ctx, p)
}

// awaitEnding returns at the first signal that is not an interrupt which somebody takes.
func awaitEnding(ctx context.Context, signals <-chan os.Signal, interrupt *atomic.Pointer[context.CancelFunc]) {
	for {
		select {
		case <-ctx.Done():
			return
		case got := <-signals:
			taker := interrupt.Load()
			if got != os.Interrupt || taker == nil {
				return
			}
			(*taker)()
		}
	}
}

// run is Main without the process's signals.
func run(ctx context.Context, p Process) int {
	s := &shell{Process: p, secrets: map[string]string{}}
	app := s.app()
	args, err := arrange(app, p.Args[1:])
	if err == nil {
		err = app.RunContext(ctx, append([]string{app.Name}, args...))
	}
	return s.report(ctx, err)
}

// shell is a process with the flags that every command has.
type shell struct {
	Process
	quiet   bool   // nothing for the eye but errors
	context string // --context

	login      loginSource       // what the options say
	mechanism  string            // of SASL, for a bench of the Kafka door
	secrets    map[string]string // what was read or typed, by file or by user
	completing bool              // somebody has pressed a key, and expects no question
	doubted    bool              // noteDoubt has spoken
}

// env returns a variable of the environment, "" if it is not set.
func (s *shell) env(name string) string {
	for i := len(s.Environ) - 1; i >= 0; i-- {
		if v, ok := strings.CutPrefix(s.Environ[i], name+"="); ok {
			return v
		}
	}
	return ""
}

// notef writes a line for the eye, unless --quiet is given.
func (s *shell) notef(format string, args ...any) {
	if !s.quiet {
		s.sayf(format, args...)
	}
}

// sayf writes a line to standard error.
func (s *shell) sayf(format string, args ...any) { fmt.Fprintf(s.Stderr, format+"\n", args...) }

// app builds the tree of commands.
func (s *shell) app() *urfave.App {
	app := &urfave.App{
		Name:  "millstream",
		Usage: "an event streaming engine: a log, the jobs that process it, and the tools for both",
		Description: "`millstream dev --demo` shows it at work. Commands that talk to a node use\n" +
			"--addr, or else --context, MILLSTREAM_ADDR, MILLSTREAM_CONTEXT, the current context, or " + defaultGRPC + ":\n" +
			"the address of a gRPC listener.",
		Writer:                    s.Stdout,
		ErrWriter:                 s.Stderr,
		Reader:                    s.Stdin,
		HideVersion:               true,
		HideHelp:                  true,
		Flags:                     []urfave.Flag{helpFlag(), versionFlag()},
		DisableSliceFlagSeparator: true,
		ExitErrHandler:            func(*urfave.Context, error) {}, // report does it
		Commands: []*urfave.Command{
			s.devCommand(), s.serverCommand(), s.topicCommand(), s.produceCommand(), s.consumeCommand(), s.replayCommand(),
			s.groupCommand(), s.txnCommand(), s.appCommand(), s.actorCommand(),
			s.sqlCommand(), s.schemaCommand(), s.connectCommand(), s.mirrorCommand(), s.icebergCommand(), s.clusterCommand(),
			s.userCommand(), s.aclCommand(), s.quotaCommand(), s.secureCommand(), s.benchCommand(), s.contextCommand(), s.doctorCommand(),
			s.backupCommand(), s.recoverCommand(),
			s.debugCommand(), s.genCommand(), s.completionCommand(), s.versionCommand(), s.completeCommand(), s.nodeCommand(),
		},
	}
	app.Action = func(c *urfave.Context) error { return urfave.ShowAppHelp(c) }
	app.OnUsageError = badValue
	s.tidy(app.Commands, true)
	app.Setup()
	return app
}

// loud are the commands whose words are their work.
var loud = []string{"dev", "server", "gen", "completion", "version", nodeCommand}

// synonyms are other words for commands, as other tools have them.
var synonyms = map[string][]string{"ls": {"list"}, "rm": {"remove", "delete"}, "delete": {"rm", "remove"}}

// tidy gives every command the same manners: --help, no command called help (a topic may be), wrong values told as
// usage, other words for the same, --quiet where there is anything to be quiet about, and --context and the options of a login
// where it talks to a member.
func (s *shell) tidy(commands []*urfave.Command, quiet bool) {
	for _, c := range commands {
		c.HideHelp, c.OnUsageError = true, badValue
		if known := flagTable(c.Flags); known[grpcDoor.flag] || known["context"] {
			c.Flags = append(c.Flags, loginFlags()...)
		}
		c.Flags = append(c.Flags, helpFlag())
		c.Aliases = append(c.Aliases, synonyms[c.Name]...)
		for _, f := range c.Flags {
			if b, ok := f.(*urfave.BoolFlag); ok {
				b.DisableDefaultText = true // that an option is off unless it is given needs no words
			}
		}
		quiet := quiet && !slices.Contains(loud, c.Name)
		if quiet && c.Action != nil && !c.SkipFlagParsing {
			known := flagTable(c.Flags)
			if known[grpcDoor.flag] && !known["context"] {
				c.Flags = append(c.Flags, contextFlag())
			}
			c.Flags = append(c.Flags, quietFlag())
			c.Before = func(c *urfave.Context) error {
				s.quiet, s.context, s.login = c.Bool("quiet"), c.String("context"), loginOptions(optionsOf(c))
				return nil
			}
		}
		s.tidy(c.Subcommands, quiet)
	}
}

// helpFlag is the parser's own help flag once more: that one is a variable which every parse writes to, and
// several command lines may run in one process.
func helpFlag() urfave.Flag {
	return &urfave.BoolFlag{Name: "help", Aliases: []string{"h"}, Usage: "show help", DisableDefaultText: true}
}

// versionFlag is shown only: arrange makes the command of it.
func versionFlag() urfave.Flag {
	return &urfave.BoolFlag{
		Name: "version", Aliases: []string{"v"}, Usage: "print the version", DisableDefaultText: true,
	}
}

func badValue(c *urfave.Context, err error, _ bool) error {
	f := usage("%s", oneLine(err.Error())).hint("%s --help", c.Command.HelpName)
	for _, option := range c.Command.Flags {
		name := option.Names()[0]
		if _, ok := option.(*urfave.DurationFlag); ok && strings.Contains(f.what, " -"+name+":") {
			return f.hint("a time has a unit: --%s 10s", name)
		}
	}
	return f
}
