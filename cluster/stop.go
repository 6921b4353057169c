package cluster

import (
	"errors"
	"os"

	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/listeners"
)

// Close hands on what the member leads, drains the doors, stops the tasks and replicas, settles what is queued and closes the store. It is
// idempotent, and returns when no goroutine of the member is left. It waits for the calls of Run, so user
// code of a topology must not call it.
func (m *Member) Close() error {
	m.closeOnce.Do(func() {
		close(m.closed)
		m.closeErr = m.shutdown()
	})
	return m.closeErr
}

func (m *Member) closing() bool {
	select {
	case <-m.closed:
		return true
	default:
		return false
	}
}

// shutdown goes from the clients down to the disk, so that each part can finish its work through those below it. After a failed start
// any of the parts may be missing.
func (m *Member) shutdown() error {
	m.repairs.Stop()
	m.probes.Close()
	m.memory.Close()
	m.backups.Close()
	isWorking := m.status.Ready() && m.expelled.Load() == nil && !m.config.network.crashes
	if m.peers != nil && isWorking {
		m.peers.HandOverAll(m.status.Probed, m.broker.HasShareConsumers)
	}
	m.relay.Drain()
	faults := m.stopServices()
	if m.streams != nil {
		m.streams.Flush()
	}
	if m.relay != nil {
		m.relay.Close()
	}
	if hadLink := m.peers.Close(); !hadLink {
		listener.Close(m.linkListener)
	}
	m.secretFile.Close()
	if m.system != nil {
		m.system.Close()
		m.raftLog.Close()
	}
	for _, p := range []*pool.Pool{m.workers, m.standbys, m.steppers, m.matchers} {
		if p != nil {
			p.Close() // user code that does not come back is waited for
		}
	}
	return errors.Join(append(faults, m.closeStorage()...)...)
}

// stopServices drains the client listeners, and stops what runs on the log: queries, connectors, applications and clients.
func (m *Member) stopServices() (faults []error) {
	m.listeners.Postgres.Drain() // before SQL stops, so that its clients are told to reconnect
	var stopping []func()
	if m.sql != nil {
		stopping = append(stopping, m.sql.Stop()) // push queries would keep the listeners from draining
	}
	if m.connect != nil {
		stopping = append(stopping, m.connect.Close())
	}
	stopping = append(stopping, m.workerApps.Stop())
	m.calls.Close() // waiting calls would hold up the listeners
	faults = append(faults, m.listeners.Close())
	m.protection.Close()
	m.remote.Tiering.Close()
	m.jobService.Close()
	m.sampler.Close()
	m.fanout.Close()
	if m.router != nil {
		m.router.Close()
	}
	if m.apps != nil {
		m.apps.Close()
	}
	for _, wait := range stopping { // their applications are closed now
		wait()
	}
	m.instances.Close()
	m.schemas.Validator.Close()
	m.memberships.Close(listeners.DrainTimeout)
	faults = append(faults, m.local.Close())
	if m.client != nil {
		faults = append(faults, m.client.Close())
	}
	return faults
}

// closeStorage ends a shutdown, once no actor and no task is left.
func (m *Member) closeStorage() (faults []error) {
	if m.storage != nil {
		faults = append(faults, m.storage.States.Close())
	}
	faults = append(faults, m.lake.Close())
	m.remote.Reader.Close()
	if m.jobs != nil {
		m.jobs.Close()
	}
	if m.directory != nil {
		m.directory.NoteWritten()
	}
	if m.storage != nil {
		faults = append(faults, m.storage.CloseLog())
	}
	m.repairs.Wait()
	faults = append(faults, m.remote.Close(), m.listeners.CloseHTTP())
	if m.lock != nil {
		faults = append(faults, m.lock.Release())
	}
	if m.temporary {
		faults = append(faults, os.RemoveAll(m.dir))
	}
	return faults
}
