package observe

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/appmetrics"
	"github.com/millstream-io/millstream/topology/task"
)

// Goal: applications that have stopped give their labels back, but for the last few, and one that runs keeps its counts.
// Method: more short runs than there are labels, each scraped; a second Run of the one that stays is rejected in between.
func TestAppsComeAndGo(t *testing.T) {
	var reports []app.Report
	m := New(Options{Snapshot: func() Snapshot { return Snapshot{Started: true, Partitions: partitionsOf("t", 0), Apps: reports} }})
	run := func(name string) (stopped func()) {
		stopped, id := m.AppRuns(name), task.ID{App: name}
		m.Task(id, nil).Stepped(id, 1, 1)
		m.TaskMoved(id)
		m.QueriedRow(name, true, nil)
		reports = []app.Report{{Name: name}}
		for i := range appmetrics.MaxAppParts/appmetrics.MaxApps + 1 {
			reports[0].Operators = append(reports[0].Operators, app.Operator{Node: fmt.Sprint(i), In: 1})
		}
		return stopped
	}
	defer run("stays")()
	m.AppRuns("stays")()
	for i := range appmetrics.MaxApps + 1 {
		name := fmt.Sprint("q", i)
		stopped := run(name)
		if sum(t, m, "millstream_app_operator_in_records_total", "app="+name) != float64(len(reports[0].Operators)) {
			t.Fatalf("the operators of %s have no series of their own", name)
		}
		stopped()
	}
	for _, name := range []string{"millstream_task_steps_total", "millstream_task_moves_total", "millstream_query_rows_total"} {
		if stays, last := sum(t, m, name, "app=stays"), sum(t, m, name, fmt.Sprint("app=q", appmetrics.MaxApps)); stays != 1 || last != 1 {
			t.Errorf("%s: %v for the one that runs, %v for the last", name, stays, last)
		}
		if all := sum(t, m, name); all != 1+appmetrics.KeptStopped {
			t.Errorf("%s tells of %v applications", name, all)
		}
	}
}
