package cli

import (
	"context"
	"fmt"
	"strconv"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
)

func (s *shell) appCommand() *urfave.Command {
	return &urfave.Command{
		Name: "app", Usage: "look into applications, on nodes or as jobs: pause and reset them, skip a record, query their stores",
		Description: "An application is a topology that a program runs. These commands use gRPC, and logs uses HTTP.",
		Subcommands: []*urfave.Command{
			s.appListCommand(), s.appDescribeCommand(), s.appTopologyCommand(), s.appTasksCommand(), s.appLogsCommand(), s.appDiffCommand(),
			s.appPauseCommand("pause", "have the tasks take no more records; their stores can be read",
				(*client.Client).PauseApp),
			s.appPauseCommand("resume", "end a pause", (*client.Client).ResumeApp),
			s.appSkipCommand(), s.appForgetCommand(), s.appResetCommand(), s.appRemoveCommand(), s.appQueryCommand(),
		},
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
	}
}

func (s *shell) appListCommand() *urfave.Command {
	return &urfave.Command{
		Name: "ls", Usage: "list applications", Flags: []urfave.Flag{outputFlag(), addrFlag(), timeoutFlag()},
		Action: s.appList,
	}
}

func (s *shell) appList(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	if err := checkOutput(c.String("output")); err != nil {
		return err
	}
	return s.member(c, func(ctx context.Context, cl *client.Client) error {
		apps, err := cl.Apps(ctx)
		if err != nil {
			return refused("the applications could not be listed", err)
		}
		columns := []string{"name", "state", "tasks", "running", "failed", "busy", "memory", "disk", "degraded", "runs-on"}
		l := listing{columns: columns, value: apps}
		if len(apps) == 0 {
			l.value = []app.Listing{} // an empty list is [] in JSON
		}
		for _, a := range apps {
			l.names = append(l.names, a.Name)
			l.rows = append(l.rows, []string{
				a.Name, a.State, strconv.Itoa(a.Tasks), strconv.Itoa(a.Running), strconv.Itoa(a.Failed),
				fmt.Sprintf("%.2fs", a.Usage.CPUSeconds), smallVolume(a.Usage.MemoryBytes), smallVolume(a.Usage.DiskBytes),
				orDash(a.Degraded.Public().String()), runsOn(a.Job, a.Workers),
			})
		}
		if err := s.show(c.String("output"), l); err != nil {
			return err
		}
		for _, a := range apps {
			if problem := appProblem(a); problem != "" {
				s.notef("%s: %s: millstream app describe %[1]s", printable(a.Name), printable(problem))
			}
		}
		return nil
	})
}

// appProblem says what the count of failed tasks does not explain, or is empty.
func appProblem(a app.Listing) string {
	switch {
	case a.State == app.Failed && a.Workers != nil && a.Workers.Problem != "":
		return a.Workers.Problem
	case a.State == app.Failed && a.Job != nil && a.Job.Error != "":
		return a.Job.Error
	case a.PauseReason != "":
		return a.PauseReason
	case a.BlockedActors > 0:
		return app.BlockedText(a.BlockedActors)
	}
	return ""
}

// smallVolume is volume for what may be little.
func smallVolume(bytes int64) string {
	if bytes < 10<<20 {
		return fmt.Sprintf("%dKiB", (bytes+1023)>>10)
	}
	return volume(bytes)
}

func (s *shell) appPauseCommand(name, usage string, do func(*client.Client, context.Context, string) error) *urfave.Command {
	return &urfave.Command{
		Name: name, Usage: usage, ArgsUsage: "NAME",
		Description: "A pause ends with the run of the application at the latest: it is not kept over a restart.\n" +
			"An application of workers stays paused until it is resumed, which also retries its blocked actors.",
		Flags: []urfave.Flag{addrFlag(), timeoutFlag()},
		Action: func(c *urfave.Context) error {
			of, err := oneArgument(c, "NAME")
			if err != nil {
				return err
			}
			return s.member(c, func(ctx context.Context, cl *client.Client) error {
				if err := do(cl, ctx, of); err != nil {
					return refused(fmt.Sprintf("application %q could not be told to %s", of, name), err)
				}
				fmt.Fprintf(s.Stdout, "%sd application %s\n", name, of)
				return nil
			})
		},
	}
}
