//go:build integration && linux

package matrix

var _ = addEvent(event{
	name: "promote", title: "A mirror is promoted", group: changes, needsAll: true,
	effect: "Stop the producers at the source, run `millstream mirror promote NAME`, and start them here. " +
		"The topics have every record, and are writable.",
	begin: func(w *world) func() {
		w.eachMirror(func(c *cell, m *mirroredTopic) error {
			return inOrder(func() error { return c.resumeAfterEarlierEvent(m) }, func() error { return c.promote(m) })
		})
		w.awaitLoad(8)
		return nil
	},
})

var _ = addEvent(event{
	name: "source-lost", title: "A mirror's source cluster is lost", group: failures, needsAll: true,
	effect: "The mirror retries, its topics stay readable, and `cluster health` names it.",
	remedy: "If the source does not return, run `millstream mirror promote NAME --force` and `millstream mirror rm NAME`, and start the " +
		"producers here. What was not copied yet is lost; see [A second site](second-site.md).",
	begin: func(w *world) func() {
		var safe tally
		w.eachMirror(func(c *cell, m *mirroredTopic) error {
			err := inOrder(func() error { return c.resumeAfterEarlierEvent(m) }, c.catchUp,
				func() (err error) { safe, err = c.holdings(); return err })
			m.site.Kill()
			return err
		})
		w.awaitLoad(4)
		if safe != nil {
			w.awaitHealth(`mirror testmirror: .*(unreachable|connect|waits)`)
		}
		return func() {
			w.eachMirror(func(c *cell, m *mirroredTopic) error {
				if _, err := m.held(w.ctx); err != nil {
					return err
				}
				sent, _ := c.place.counts()
				c.place.lose(givenUp, func(id int64) bool { return id < sent && safe[id] == 0 })
				return c.promote(m, "--force")
			})
		}
	},
})

// eachMirror leaves out a topic that an earlier event has promoted.
func (w *world) eachMirror(do func(*cell, *mirroredTopic) error) {
	w.t.Helper()
	w.each(func(c *cell) error {
		if m, ok := c.feature.(*mirroredTopic); ok && !m.isPromoted.Load() {
			return do(c, m)
		}
		return nil
	})
}

// resumeAfterEarlierEvent types the remedy for a restore, which has paused the mirror.
func (c *cell) resumeAfterEarlierEvent(m *mirroredTopic) error {
	if len(c.expected) == 0 {
		return nil
	}
	return m.resume()
}

// promote moves the row's sender to the cluster. From then on, the ledger is its truth.
func (c *cell) promote(m *mirroredTopic, options ...string) error {
	c.feeder.finish()
	defer c.feed()
	m.closeProducer()
	defer m.isPromoted.Store(true)
	return inOrder(func() error { return m.insist(append([]string{"mirror", "promote", m.name}, options...)...) },
		func() error { return m.insist("mirror", "rm", m.name) })
}
