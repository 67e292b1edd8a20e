using System.Runtime.CompilerServices;
using Orleans.Configuration;

// Programs compiled against the 0.1.0 preview look for the type in this assembly.
[assembly: TypeForwardedTo(typeof(RaftClusteringOptions))]
