package cli

import (
	"context"
	"fmt"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
)

func (s *shell) appForgetCommand() *urfave.Command {
	return &urfave.Command{
		Name: "forget", Usage: "remove a failed job from the list of applications", ArgsUsage: "NAME",
		Description: "Its offsets and topics stay, and it is listed again when it starts. `app reset` deletes those too.",
		Flags:       []urfave.Flag{addrFlag(), timeoutFlag()},
		Action: func(c *urfave.Context) error {
			name, err := oneArgument(c, "NAME")
			if err != nil {
				return err
			}
			return s.member(c, func(ctx context.Context, cl *client.Client) error {
				if err := cl.ForgetJob(ctx, name); err != nil {
					return refused(fmt.Sprintf("job %q was not removed", name), err)
				}
				_, err := fmt.Fprintf(s.Stdout, "removed job %s from the list\n", name)
				return err
			})
		},
	}
}

// runsOn says where an application runs.
func runsOn(j *app.Job, w *app.Workers) string {
	if w != nil {
		return count(int64(len(w.Connected)), "worker")
	}
	if j == nil {
		return "nodes"
	}
	return count(int64(j.Instances), "job instance")
}

// jobLine returns what the head of `app describe` says only of a job.
func jobLine(j *app.Job) string {
	if j == nil {
		return ""
	}
	return fmt.Sprintf("runs on     %s\n", runsOn(j, nil))
}
