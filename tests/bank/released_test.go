//go:build integration

package bank

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// firstWithActors is the first release that has actors, in Go and in Python.
const firstWithActors = "0.3.0"

// inTurn is a Runner whose two processes crash one after the other, so that a run of four crashes has restarted both.
type inTurn struct {
	restart func(int)
	crashes int
}

// Crash implements Runner.
func (r *inTurn) Crash(*rand.Rand) {
	r.restart(r.crashes % 2)
	r.crashes++
}

// Goal: as TestPython, with the package of each release, and across an upgrade of the workers. Method: both workers begin with the
// release's package; a killed one comes back with the same, or with this checkout's.
func TestReleasedWorkers(t *testing.T) {
	harness.SinceRelease(t, firstWithActors, func(t *testing.T, r harness.Release) {
		release := harness.EarlierPython(t, r.Commit)
		for name, restarted := range map[string]harness.PythonPackage{"kept": release, "upgraded": harness.CurrentPython()} {
			t.Run(name, func(t *testing.T) {
				expectNone(t, Run(t, Scenario{Start: func(t *testing.T, c *Cluster) Runner {
					return &inTurn{restart: startWorkersWith(t, c, release, restarted).restart}
				}}))
			})
		}
	})
}

// Goal: as TestPythonCredentials, with the package of each release. Method: the same.
func TestReleasedWorkersAuthenticate(t *testing.T) {
	harness.SinceRelease(t, firstWithActors, func(t *testing.T, r harness.Release) { authenticate(t, harness.EarlierPython(t, r.Commit)) })
}

// Goal: as TestJobOnMillstream, with a job of each release, and across an upgrade of the job. Method: both instances begin as the
// release's build of these tests; a killed one comes back as the same, or as this build. The first keeps its state, the second restores it.
func TestReleasedJob(t *testing.T) {
	harness.SinceRelease(t, firstWithActors, func(t *testing.T, r harness.Release) {
		release := harness.EarlierSuite(t, r.Commit, "./tests/bank")
		for name, restarted := range map[string]string{"kept": release, "upgraded": os.Args[0]} {
			t.Run(name, func(t *testing.T) {
				expectNone(t, Run(t, Scenario{Start: func(t *testing.T, c *Cluster) Runner {
					return &inTurn{restart: startJobAs(t, c.Brokers(), release, restarted).restart}
				}}))
			})
		}
	})
}
