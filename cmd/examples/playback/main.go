package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/millstream-io/millstream/cmd/examples/venue"
	"github.com/millstream-io/millstream/topology"
)

// partitions of every topic.
const partitions = 2

var speed = flag.Float64("speed", 10, "how many times as fast as the user the session is played")

func main() { venue.Main("playback", run) }

// past is sample data: the user, the move and the second at which it happened. Ada's last five moves are one session.
var past = []struct {
	user, what string
	second     int
}{
	{"ada", "looks around", -7200}, {"ada", "enters", 0}, {"grace", "enters", 1}, {"ada", "waves", 1}, {"grace", "waves back", 2},
	{"ada", "sits down", 4}, {"ada", "says hello", 5}, {"grace", "leaves", 6}, {"ada", "leaves", 8},
}

const movesOfAda = 5

// run is the whole program: it prints the moves as they arrive in the room.
func run(ctx context.Context, v *venue.Venue, out io.Writer) error {
	if !(*speed > 0) {
		return fmt.Errorf("-speed %v is not above 0; 1 is the user's own pace", *speed)
	}
	topo, err := Playback()
	if err != nil {
		return err
	}
	if err := v.Topics(ctx, topo, partitions); err != nil {
		return err
	}
	var moves []topology.Record[string, Move]
	then := time.Now().AddDate(0, -6, 0)
	for _, p := range past {
		moves = append(moves, topology.Record[string, Move]{Key: p.user, Value: Move{p.what, then.Add(time.Duration(p.second) * time.Second)}})
	}
	if err := venue.Send(ctx, v, Moves, moves...); err != nil {
		return err
	}
	switch tiered, err := v.Offload(ctx, Moves.Name); {
	case err != nil:
		return err
	case tiered:
		fmt.Fprintln(os.Stderr, "the capture has left the server's disk, and is read from the object store")
	default:
		fmt.Fprintln(os.Stderr, "the capture stays on the server's disk: it has no object store, as `millstream dev` has")
	}
	request := topology.Record[string, Request]{Key: "ada", Value: Request{"R2", *speed}}
	request.Time = time.Now().Add(time.Millisecond) // after the moves: a task processes its inputs in timestamp order
	if err := venue.Send(ctx, v, Requests, request); err != nil {
		return err
	}
	fmt.Fprintf(out, "captured %d moves; ada's last session into room R2, at %gx\n", len(moves), *speed)

	stop := v.Start(ctx, topo)
	if err := watch(ctx, v, out); err != nil {
		return err
	}
	return stop()
}

func watch(ctx context.Context, v *venue.Venue, out io.Writer) error {
	room, err := venue.Follow(v, Rooms)
	if err != nil {
		return err
	}
	defer room.Close()
	var began time.Time
	for i := range movesOfAda {
		next, err := room.Next(ctx, 1)
		if err != nil {
			return err
		}
		r := next[0]
		if early := time.Until(r.Time); early > 0 {
			return fmt.Errorf("%q has come %s early", r.Value, early)
		}
		if i == 0 {
			began = r.Time
		}
		fmt.Fprintf(out, "  +%.1f s  %s  %s\n", r.Time.Sub(began).Seconds(), r.Key, r.Value)
	}
	return nil
}
