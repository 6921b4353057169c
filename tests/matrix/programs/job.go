package programs

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/millstream-io/millstream/cluster/host"
)

// JobVariable has a Job as JSON, and makes the binary that job instead of the command line.
const JobVariable = "TEST_MATRIX_JOB"

// Job runs a kind of topology. Its user has the application's name.
type Job struct{ Name, Kind, Password, Brokers, Dir string }

// RunJob does not return if the process is a job.
func RunJob() {
	settings := os.Getenv(JobVariable)
	if settings == "" {
		return
	}
	var job Job
	exitOn(json.Unmarshal([]byte(settings), &job))
	t, err := build(job.Kind, job.Name)
	exitOn(err)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err = host.Run(ctx, host.Config{
		Address: job.Brokers, Dir: job.Dir, Logger: slog.Default(),
		SASL: host.SASL{Mechanism: "SCRAM-SHA-256", User: job.Name, Password: job.Password},
	}, t)
	stop()
	exitOn(err)
	os.Exit(0)
}
