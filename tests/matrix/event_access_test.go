//go:build integration && linux

package matrix

import (
	"github.com/twmb/franz-go/pkg/kadm"
)

var _ = addEvent(event{
	name: "revoked-acl", title: "A user loses its ACLs", group: changes,
	effect: "Its requests are denied, also on open connections.", remedy: "`millstream acl allow`; `acl why` prints the command.",
	begin: func(w *world) func() {
		kafka, err := w.admin.kafka()
		check(w.t, err)
		defer kafka.Close()
		all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Operations(kadm.OpAny)
		check(w.t, retry(w.ctx, func() error {
			_, err := kadm.NewClient(kafka).DeleteACLs(w.ctx, all)
			return err
		}))
		w.awaitLoad(4)
		w.awaitReactions()
		return func() { check(w.t, w.grant(w.cells)) }
	},
})

var _ = addEvent(event{
	name: "password", title: "A user's password changes", group: changes,
	effect: "New connections need the new password. Queries and connectors run as their owner without one.",
	remedy: "Restart the user's programs with the new password.",
	begin: func(w *world) func() {
		newPassword := func(c *cell) string { return c.place.secret() + " again" }
		w.each(func(c *cell) error {
			return retry(w.ctx, func() error {
				_, err := w.admin.run(newPassword(c)+"\n", "user", "passwd", c.place.name)
				return err
			})
		})
		w.awaitLoad(10)
		return func() {
			w.each(func(c *cell) error {
				c.stop()
				c.place.password.Store(newPassword(c))
				return c.start()
			})
		}
	},
})
