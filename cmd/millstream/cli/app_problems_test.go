package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/diagnosis"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

func withTasks(state string, tasks ...app.Task) app.Description {
	d := app.Description{State: state}
	for i, t := range tasks {
		t.Task = fmt.Sprint("0_", i)
		d.Tasks = append(d.Tasks, app.TaskDetail{Task: t})
	}
	return d
}

// withWorkers takes the state and the problem from the code that a node uses, so that a change of its words is noticed.
func withWorkers(n app.NodeWorkers, ofTasks string) app.Description {
	w := &app.Workers{Version: "v1", Problem: n.Problem(), Error: n.Error, Failures: n.Failures}
	return app.Description{State: n.State(ofTasks), Workers: w}
}

// withRetry has a task that has retried the record at offset 7, and has committed an offset.
func withRetry(committed record.Offset) app.Description {
	retried := app.TaskError{Outcome: app.OutcomeRetried, Message: "no database", Topic: "in", Offset: 7}
	d := withTasks(app.Running, app.Task{State: app.TaskRunning, LastErrors: []app.TaskError{retried}})
	d.Tasks[0].Inputs = []app.Input{{Topic: "in", Committed: committed}}
	return d
}

func failedTask(err string) app.Task { return app.Task{State: app.TaskFailed, Error: err} }

// describedProblems has descriptions of the application shop. Each key is the beginning of its output, in parts separated by "…".
var describedProblems = map[string]app.Description{
	"no problems found application shop":       withTasks(app.Running, app.Task{State: app.TaskRunning}),
	"no problems found application shop state": withWorkers(app.NodeWorkers{Served: true}, app.Running),
	"SLOW TASKS WHY TRY restoring 0_0":         withTasks(app.Running, app.Task{State: app.TaskRestoring}),

	"problem task 0_0 failed error in/0@7: bad try…millstream app skip shop in/0@7 --execute application": withTasks(app.Running,
		app.Task{State: app.TaskFailed, Error: "bad", Topic: "in", Offset: 7}),
	"problem task 0_1 crashed, and will restart error no disk try…millstream app logs shop application": withTasks(app.Running,
		app.Task{State: app.TaskRunning}, app.Task{State: app.TaskRestarting, Error: "no disk"}),
	"problem tasks 0_0,0_2 failed error a…error b…error c…problem other errors have stopped task 0_4 try millstream app tasks": withTasks(
		app.Running, failedTask("a"), failedTask("b"), failedTask("a"), failedTask("c"), failedTask("d")),

	"problem task 0_0 retries a failed record error in/0@7: no database try…app skip shop in/0@7": withRetry(7),
	"no problems found…retried": withRetry(8),

	"problem the application is paused try millstream app resume shop application": withTasks(app.Paused, app.Task{State: app.TaskPaused}),
	"problem the application is paused error in has grown try…millstream app reset shop --execute": withTasks(app.Paused,
		app.Task{State: app.TaskPaused, Error: "in has grown"}),
	"problem the application is paused error in has grown…problem 1 actor is blocked": withTasks(app.Failed,
		app.Task{State: app.TaskPaused, Error: "in has grown", BlockedActors: 1}),

	"problem 2 actors are blocked…millstream actor blocked shop TYPE": withTasks(app.Failed, app.Task{BlockedActors: 2}),
	"problem 1 actor is blocked…millstream actor blocked shop cart application…millstream app skip shop": withWorkers(app.NodeWorkers{
		Served: true, Blocked: 1, Failures: []app.WorkerFailure{{ActorType: "cart", Blocking: true}},
	}, app.Running),
	"problem no worker is connected try start a worker of version v1": withWorkers(app.NodeWorkers{}, app.Running),
	"problem its tasks have not started yet":                          withWorkers(app.NodeWorkers{Served: true}, ""),
	"problem its tasks cannot run error no ACL try fix the cause…problem messages wait…try millstream cluster health": withWorkers(
		app.NodeWorkers{Served: true, Error: "no ACL", WaitsForRegistry: true}, ""),

	"problem the job has failed at 1970-01-01T00:00:01Z error it died try…millstream app forget shop": {
		State: app.Failed, Job: &app.Job{State: app.Failed, Error: "it died", FailedMs: 1000},
	},
	"problem 1 actor is blocked…try start a fixed version": {
		State: app.Failed, Job: &app.Job{State: app.Failed, Instances: 1}, Tasks: []app.TaskDetail{{Task: app.Task{BlockedActors: 1}}},
	},
	"problem paused, probably until the host has renewed its lease: task 0_1 try millstream cluster health": withTasks(app.Running,
		app.Task{State: app.TaskRunning}, app.Task{State: app.TaskPaused}),
	"problem paused by a user, or until…try millstream app resume shop, or see…problem 1 actor is blocked": {
		Name: "shop", State: app.Failed, Workers: &app.Workers{Problem: "1 actor is blocked"},
		Tasks: []app.TaskDetail{{Task: app.Task{State: app.TaskPaused}}},
	},
	"problem paused, probably until…try read the log of the job's instance": {
		State: app.Running, Job: &app.Job{State: app.Running, Instances: 1}, Tasks: []app.TaskDetail{{Task: app.Task{State: app.TaskPaused}}},
	},
	"no problems found…skipped 3 records (duplicate; null key)": withTasks(app.Running, app.Task{Skipped: 3, Passed: []app.Passed{
		{Why: "null key"}, {Why: app.Late}, {Why: "duplicate"}, {Why: "null key"},
	}}),
	"problem the state of the job is unknown": {State: app.Unknown, Job: &app.Job{State: app.Unknown}},
	"problem node 2 does not report error timeout try millstream cluster health application": {
		Hosts: []app.Host{{Member: 1}, {Member: 2, Error: "timeout"}},
	},

	"problem degraded by dropped records: 3 records, last: late…try raise the grace": {Degraded: app.Degraded{Records: 3, Reason: app.Late}},
	"problem degraded…try read the dead letters…millstream consume shop-dead-letter": {
		Degraded: app.Degraded{Records: 1, Reason: "process error, " + plan.DeadLetter.String()},
	},
}

// Goal: app describe begins with what is wrong and its remedy, or says that nothing is. Method: the descriptions of describedProblems.
func TestDescribeBeginsWithProblems(t *testing.T) {
	for want, d := range describedProblems {
		d.Name = "shop"
		diagnosis.Explain(&d)
		var out strings.Builder
		if err := (&shell{Process: Process{Stdout: &out}}).showApp(d, plan.GraphJSON{}); err != nil {
			t.Fatal(err)
		}
		parts := strings.Split(want, "…")
		rest, found := strings.CutPrefix(oneLine(out.String()), parts[0])
		for _, part := range parts[1:] {
			if found {
				_, rest, found = strings.Cut(rest, part)
			}
		}
		if !found {
			t.Errorf("want %q, got:\n%s", want, &out)
		}
	}
}
