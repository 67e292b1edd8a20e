using System.Runtime.CompilerServices;
using Orleans.Configuration;

// Programs compiled against 0397ad7 look for the type in this assembly.
[assembly: TypeForwardedTo(typeof(RaftClusteringOptions))]
