package listener

// Occupancy is the use of a listener's slots at one moment. While its Room is full, the limit is what it has.
type Occupancy struct {
	Used, Limit int
	Client      string // that has the most: "User:name", or an Origin.Network
	Held        int    // by that client
}

func (l *limiter) occupancy() Occupancy {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := Occupancy{Used: l.admitted, Limit: l.Connections}
	for client, conns := range l.clients {
		if conns.Len() > o.Held {
			o.Client, o.Held = client, conns.Len()
		}
	}
	if o.Used < o.Limit && l.room.lacks(l) > 0 {
		o.Limit = o.Used
		if client, at := l.room.largest(); at != nil && at != l {
			o.Client, o.Held = client+" at another listener", at.clients[client].Len()
		}
	}
	return o
}
