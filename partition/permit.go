package partition

import (
	"time"

	"go.etcd.io/raft/v3"
)

// PermitEffect is a replica's request to the semaphore of its node, which package liveness implements. An action that one event
// can trigger in thousands of groups needs a permit: a campaign, a leadership transfer, and waking a leader for a node that has
// come back.
type PermitEffect uint8

// The effects. The zero value requests nothing.
const (
	WantPermit    PermitEffect = iota + 1 // deliver Permitted when it is this replica's turn
	ReleasePermit                         // the permit is free again, or not wanted any more
)

type permitState uint8

const (
	permitNone permitState = iota
	permitAsked
	permitHeld
)

type permit struct {
	state permitState
	until time.Time // the permit is released then, unless a peer responds
	most  time.Time // and then in any case
}

// permitTicks is how long a permit is held without a response.
const permitTicks = 3

func (r *Replica) needsPermit() bool {
	if r.leading {
		return r.quiet.wakePending || r.transfer.wanted
	}
	return r.wantsCampaign()
}

// plan schedules the timers, and reports whether it gave raft more to do.
func (r *Replica) plan() (acted bool) {
	if r.node == nil || r.stopped != nil {
		return false
	}
	if r.stepTransfer() {
		return true
	}
	r.planTicks()
	p, needs := &r.permit, r.needsPermit()
	switch {
	case needs && (!r.cfg.Permits || p.state == permitHeld && r.leading):
		r.usePermit()
		return true
	case p.state == permitAsked && !needs, p.state == permitHeld && !needs && (r.doneWithPermit() || !r.now.Before(p.until)):
		r.permit, r.eff.Permit = permit{}, ReleasePermit
	case needs && p.state != permitAsked:
		r.permit, r.eff.Permit = permit{state: permitAsked}, WantPermit
	}
	return false
}

func (r *Replica) doneWithPermit() bool {
	if r.leading {
		return r.quiet.asleep || r.ready && !r.transfers() && r.followersHaveAll()
	}
	return r.lead != raft.None
}

func (r *Replica) onPermitted() {
	if r.permit.state != permitAsked {
		return // the release is on its way
	}
	r.permit = permit{state: permitHeld, until: r.afterTicks(permitTicks), most: r.afterTicks(r.cfg.ElectionTicks)}
	if r.needsPermit() {
		r.usePermit()
	}
}

// keepPermit extends the permit because a peer has responded.
func (r *Replica) keepPermit() {
	if p := &r.permit; p.state == permitHeld {
		p.until = r.afterTicks(permitTicks)
		if p.until.After(p.most) {
			p.until = p.most
		}
	}
}

func (r *Replica) usePermit() {
	if !r.leading {
		r.campaign()
		return
	}
	if r.transfer.wanted {
		r.handOn()
	}
	if r.quiet.wakePending {
		r.awaken()
		r.tick()
	}
}
