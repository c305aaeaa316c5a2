// Package isolation tests that a broker that cannot know the present refers its clients to one that can, and that it keeps
// serving them when no other broker can. The clients have their default settings.
package isolation
