package observe

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/app"
)

// maxWorkers bounds the workers that have series of their own.
const maxWorkers = 1024

var (
	appWorkers = describe("millstream_app_workers", "Workers of an application that are connected to this node.", "app")
	appWaiting = describe("millstream_app_without_worker", "1 while no node has a worker of the application's version.", "app")
	appBlocked = describe("millstream_app_blocked_actors", "Actors that wait at a failed message.", "app")
	appFailed  = describe("millstream_app_failed_messages_total", "Messages that failed all attempts, or were lost with a worker.", "app")

	workerCPU      = describe("millstream_worker_cpu_seconds_total", "CPU time that a worker reports.", "app", "worker", "version")
	workerMemory   = describe("millstream_worker_memory_bytes", "Resident memory that a worker reports.", "app", "worker", "version")
	workerMessages = describe("millstream_worker_messages_total", "Messages that a worker has handled.", "app", "worker", "version")

	workerMetrics = []*prometheus.Desc{appWorkers, appWaiting, appBlocked, appFailed, workerCPU, workerMemory, workerMessages}
)

// workers emits the series of the applications of workers. Workers choose their names, so those with equal labels are summed up.
func (s sink) workers(all []app.NodeWorkers) {
	sums := map[[3]string]app.Worker{}
	for _, a := range all {
		waiting := 1.0
		if a.Served {
			waiting = 0
		}
		s.gauge(appWorkers, float64(len(a.Connected)), a.App)
		s.gauge(appWaiting, waiting, a.App)
		s.gauge(appBlocked, float64(a.Blocked), a.App)
		s.counter(appFailed, uint64(a.Failed), a.App)
		for _, w := range a.Connected {
			labels := [3]string{a.App, w.Name, w.Version}
			if _, known := sums[labels]; !known && len(sums) >= maxWorkers {
				labels = [3]string{a.App, otherValue, otherValue}
			}
			sum := sums[labels]
			sum.CPUSeconds, sum.MemoryBytes, sum.Messages = sum.CPUSeconds+w.CPUSeconds, sum.MemoryBytes+w.MemoryBytes, sum.Messages+w.Messages
			sums[labels] = sum
		}
	}
	for labels, w := range sums {
		s <- prometheus.MustNewConstMetric(workerCPU, prometheus.CounterValue, w.CPUSeconds, labels[:]...)
		s.gauge(workerMemory, float64(w.MemoryBytes), labels[:]...)
		s.counter(workerMessages, uint64(w.Messages), labels[:]...)
	}
}
