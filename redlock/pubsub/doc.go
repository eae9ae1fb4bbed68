// Package pubsub carries messages between the clients of all proxies on the same
// masters, by PUBLISH and SUBSCRIBE of these.
//
//	bus := pubsub.Open(masters, time.Second, now, log)
//	s := bus.Subscribe(pubsub.Topic{Name: "jobs"}, func(m *pubsub.Message) { … })
//	s.WhenReady(func() { … })
//	bus.Publish(pubsub.Topic{Name: "jobs"}, "one", func(receivers int64, err error) { … })
//
// The rules a reader needs:
//
//   - A message is published on every master, and has gone out once a quorum took
//     it; a topic is subscribed to on every master, and a subscription is ready
//     once a quorum has it. Two quorums share a master, so what is published after
//     a subscription was ready arrives, as long as a quorum is up.
//   - It arrives from several masters. The first copy is passed on, later ones are
//     dropped where they can be told: an equal message that another master sends
//     within a window is taken for a copy (copies.go). Subscribers must expect a
//     message twice, as after the loss of a connection to a master.
//   - While the connections to a quorum are interrupted, a message can be lost.
//     [Bus.OnTopicGap] reports that (gap.go).
//   - [Bus.Send] reports when a message has left the process, which takes no round trip (speak.go).
//   - No refusal of a subscription is permanent: the bus asks again (refusal.go).
//   - The masters count the subscribers of all proxies (survey.go). Package internal/seats
//     has the rules.
//   - Nothing here shares a connection, a queue or a mutex with lock operations.
//
// It knows nothing of locks, nor of who may vote. Every listed master carries messages, but
// a quorum is a majority of the members ([Bus.SetMembers]).
package pubsub
